// Package resource is the driver's side of what peers have and tasks need: cores, memory, counted things such as
// GPUs, and labels.
//
// The scheduler (package compute) decides whether a task fits, by amounts alone. This package reads and writes
// those amounts as people spell them, tells each running task which of the counted things are its own, and lets
// an idle warm worker keep its memory and GPUs until another task needs them.
//
// The scheduler does not know of idle workers. It takes their resources for free, and so they are: before a task
// begins, [Of] ends the idle workers that are in its way. So an idle worker never keeps a task waiting for longer
// than it takes to end it.
//
//	func(ctx context.Context, input []byte) ([]byte, error) {
//		if w == nil || !w.hold.Resume(ctx) {
//			w = start(resource.Of(ctx))
//		}
//		out, err := w.handle(input)
//		w.hold = resource.Keep(ctx, w.kill)
//		return out, err
//	}
//
// All functions may be called from any goroutine.
package resource
