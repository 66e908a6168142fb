// Package dataset is what runs behind package overlay/data: it plans the steps of a dataset, and does the work inside their tasks.
// Package steps owns the rest: blocks, placement, lineage and durable runs.
//
//	Node ──planner──► steps.Plan, with one program for each step ──steps──► Task: operators ──► block
//
// # Plans
//
// A [Node] is an operation with its inputs. The planner puts operators into one step until rows have to move. Reduce, group, distinct,
// union and join need the rows of a key in one task. They move an input unless it is hashed into the right number of parts already. A
// hashed part is always sorted by key, so a join is a merge that streams both sides. A node with two readers becomes a step of its own.
//
// The engine may divide a heavy part of a join among several tasks, where nothing that follows relies on its parts (skew.go).
//
// # Operators
//
// An operator is a [Stream] that pushes rows to the next one. Between two functions rows keep their types, and are not encoded. Operators
// that compare keys use their encoding, whose bytes sort as the keys do. Go has generic code only for the types that a program names, so
// group, sort, distinct and join also work on encoded values. That relies on how package codec lays out structs and slices.
//
// A task that fails leaves its operators by a panic, since the emit of a user's function has no result.
//
// # The same answer everywhere
//
// The number of parts follows from the plan and the size of the inputs. A task reads blocks in the order of the tasks that wrote them, and
// every sort is stable. Before a shuffle a reducer combines values up to fixed numbers of keys and bytes. After it, the reducer adds the
// values of a key from first to last, whether it spills or not. So no sum depends on the peers, on their memory, or on a Go map.
//
// # Memory
//
// Each operator holds up to [Limits.Work] bytes, and spills the rest to the task's folder. The blocks of a kept set are files. The cache
// holds them decoded as well, up to [Limits.Kept] bytes, and a block that does not fit is read from its file each time.
//
// Functions may change the values that they get. A reducer gets copies, and so does each pair of a join that shares a value. So does a
// function after one that may emit a value twice, or take it from its parameter. A kept part is lent to one task at a time, and is dropped
// from the cache if its hash has changed afterwards. Only a parameter is shared by tasks that run at once, so changing one is an error.
// One that holds a map is not shared, since Go would end the process before that error could be found.
//
// # Other peers
//
// A program names each function with a hash of its types. A peer whose function differs gives the task back. Functions that the plan does
// not use do not count, so a family can gain functions without a new version.
//
// All exported methods may be called from any goroutine.
package dataset
