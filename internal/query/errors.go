package query

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/overlay/client"
)

// Explain gives an error of the packages sql, live and tabular its code and its fix. It returns other errors as they are.
func Explain(err error) error {
	if e, ok := errors.AsType[*live.Error](err); ok {
		return &client.Error{Code: client.CodeBadQuestion, Message: e.Problem, Fix: e.Fix}
	}
	var e *sql.Error
	if errors.Is(err, sql.ErrNoEngine) {
		return &client.Error{Code: client.CodeNotAvailable, Message: err.Error(), Fix: "install a package for Linux, which includes it; or in the source tree, with a C++ compiler: make peer-sql; then put bin/peer-sql beside peer"}
	}
	if none := (*client.Error)(nil); errors.As(err, &none) && none.Code == client.CodeUnknownFunction {
		return &client.Error{Code: none.Code, Message: none.Message, Fix: "start a peer that has peer and peer-sql of the same release as this command, or leave --durable out"}
	}
	if !errors.As(err, &e) {
		return tableError(err)
	}
	out := &client.Error{Code: client.CodeInternal, Message: e.Text}
	switch e.Kind {
	case sql.KindQuestion:
		out.Code, out.Fix = client.CodeBadQuestion, "correct the query; peer sql --describe FILE shows the columns of a file"
		if strings.Contains(e.Text, "Function with name") {
			out.Fix += "; --function NAME=FILE.wasm adds a function of your own"
		}
	case sql.KindRefused:
		out.Code, out.Fix = client.CodeBadQuestion, "write a select statement; --out FILE writes the rows to a file"
	case sql.KindMemory:
		out.Code, out.Fix = client.CodeOverloaded, "give it more memory, such as --memory 4GiB"
	case sql.KindDisk:
		out.Code, out.Fix = client.CodeDiskFull, "free some space, or name a folder on another disk by XDG_CACHE_HOME"
	case sql.KindFunction:
		out.Code, out.Fix = client.CodeTaskFailed, "correct the function, or leave such rows out of the query"
	case sql.KindZone:
		out.Code, out.Fix = client.CodeUsage, `name a zone such as --time-zone Europe/Berlin; peer sql "select name from pg_timezone_names()" lists them`
	case sql.KindInternal:
	}
	return out
}

// tableError gives an error of package tabular its code and its fix.
func tableError(err error) error {
	var e *tabular.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e) && e.File == "":
		return &client.Error{Code: client.CodeUsage, Message: e.Error(), Fix: e.Fix}
	case errors.As(err, &e):
		return &client.Error{Code: client.CodeBadFile, Message: e.Error(), Fix: e.Fix}
	case errors.Is(err, syscall.ENOSPC):
		return &client.Error{Code: client.CodeDiskFull, Message: fmt.Sprintf("keep a typed copy of a file: %v", err), Fix: "free some space, or name a folder on another disk by XDG_CACHE_HOME"}
	}
	return err
}
