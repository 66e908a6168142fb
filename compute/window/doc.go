// Package window sorts the events of a table that grows into windows of time, and says when a window is complete.
//
// [Stream.Step] gets events in the order of their positions, the time, and whether they reach the end of the table. It
// returns the windows that are complete with that, and the events that no longer count. It does no I/O and has no clock:
// the same steps give the same windows.
//
//	s, err := window.New(window.Spec{Size: time.Minute, Delay: 10 * time.Second})
//	out, err := s.Step(now, events, true)
//	for _, w := range out.Complete {
//		fmt.Println(w.Start, len(w.Events))
//	}
//
// # When a window is complete
//
// The watermark is the time up to which windows are complete. It only rises, by two rules:
//
//   - If the events reach the end of the table as it was at some time T, the watermark is T less the allowed delay. Whatever
//     is appended later than that and belongs before the watermark had its delay. So a quiet table closes its windows.
//   - Unless [Stream.Whole] is set, the watermark also follows the times of the events, less the delay, while there is more to read. What
//     counts is the median of the last 63, and not the greatest: as long as fewer than half of them are wrong, they close
//     nothing early. This rule needs a backlog that is in the order of its times.
//
// Neither rule lets the watermark come nearer to the clock than the delay.
//
// # A backlog in any order
//
// With [Stream.Whole], a backlog may have more rows than there is room for. The stream then keeps the rows of the earliest windows, and
// notes where the others are in the table. Once it has given those windows, it reads the rows of the next ones again:
//
//	for s.More() {
//		if s.Lacks() {
//			w, fits, err := s.Reload(read)
//			if !fits {
//				s.Skip(w.End) // this window alone has too many rows
//			}
//		}
//		out, err := s.Step(now, nil, false)
//	}
//
// So a backlog that consists of a few sorted runs is read about twice. One in random order is read once for each Room of its rows.
//
// # Events that are kept apart
//
// An event whose windows are all complete is late. One that is further ahead of the clock than the delay and about a
// minute would lie around until its time has come, so it is kept apart too. In sliding windows an event may be late for
// some and in time for others. It counts in those that are open, and the output says that it missed some.
//
// # Starting again
//
// [State] is small, since it has no events. It says from which position the table has to be read to have those of the
// open windows again, and [Resume] sorts them in as they were: an event that was kept apart before is kept out again.
// With [State.Given] a stream reads the table from its start, and continues an earlier one without giving a window twice.
package window
