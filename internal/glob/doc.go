// Package glob finds the files that a name or a pattern stands for. SQL, streams and MapReduce all use it, so that a pattern
// means the same files everywhere.
//
// A pattern has the syntax of filepath.Match in each part of its path. The part ** stands for any number of folders, or none:
//
//	files, err := glob.Files("", "sales/**/*.csv")
//
// Wildcards pass over hidden names, as in a shell, and over the marker files and work folders of Spark and Hadoop. Links are followed,
// and a file that several links lead to counts once. A folder that cannot be read is an error.
//
// The functions read folders, and may be called from any goroutine.
package glob
