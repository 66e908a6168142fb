// Package process starts the program peer-sql. For `peer sql` it does so before the main function runs.
//
// peer has hundreds of packages, which Go initialises one after another. Meanwhile the engine can start on another processor. So this package
// imports only packages that are initialised early, and its init function starts the engine that [Take] returns later.
package process
