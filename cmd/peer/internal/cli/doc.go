// Package cli is what all commands of peer share. It knows no command, and imports none.
//
// A command is a function that takes the [Console], which has the standard streams, the environment and the global flags:
//
//	err := c.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
//		status, err := cl.Status(ctx)
//		if err != nil {
//			return err
//		}
//		return c.Print(status, func(out io.Writer) { cli.Fields(out, "ring", status.Ring) })
//	})
//
// [Console.Print] writes JSON with -o json, and otherwise text for people. [Console.Execute] turns the error of a command into a
// line with its code, a line of advice and an exit status. The other parts are:
//
//	settings.go, config_file.go   flags are filled from PEER_ variables and config.toml, and remember what set them
//	flag_*.go                     flags for sizes, durations and choices
//	connect.go                    the connection to the running peer, and its time limit
//	waiter.go                     says what a command waits for, when it has been silent for two seconds
//	advice.go                     adds --home to a fix, and leaves out flags that the command lacks
//	table.go, text.go, names.go   columns, numbers and the names of peers
//	escape.go, terminal.go        text from other peers cannot control the terminal
//	files.go, job_input.go        reading files, and the errors about them
//
// A command may print, show progress and connect from several goroutines. Only the goroutine that runs it sets fields of the Console.
package cli
