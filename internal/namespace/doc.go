// Package namespace has the table of the settings that a namespace can have, and reads and
// changes the record in which the ring keeps them.
//
// To add a setting:
//
//  1. Give [client.Namespace] a field for it, with a JSON name and omitempty.
//  2. Add a row to [Settings]. Storage, the flag of "peer ns set", the columns of "peer ns ls",
//     the lines of "peer ns show" and backups follow from the row. Its Put may refuse a value, or
//     choose what a put left open, for all kinds of puts.
//  3. Add its flag to the golden list of what scripts rely on:
//     go test ./cmd/peer -run TestCommandsArePinned -rewrite
//  4. Say in docs/keys.md what it is for.
//
// The tests of this package try each row, in less than a second: go test ./internal/namespace.
//
// Peers of older releases keep a setting that they do not know, and do not go by it. Where that
// would do harm, the record needs a higher format: older peers refuse calls that depend on it.
package namespace
