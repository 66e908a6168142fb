package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// maxRegister is more than the value of a register can have. The peer says how much that is.
	maxRegister = 512 << 10
	// maxRegisters bounds a page of registers.
	maxRegisters = 1000
	// deleteTries bounds the attempts to delete a register that others keep changing.
	deleteTries = 16
)

// registerDoc is what an answer tells of a register that was changed.
type registerDoc struct {
	Key     string    `json:"key"`
	Version uint64    `json:"version"`
	Expires time.Time `json:"expires,omitzero"`
}

func registerRoutes() map[string]route {
	return map[string]route{
		"GET /v1/registers":          {roleRead, []string{"prefix", "after", "limit"}, listRegisters},
		"GET /v1/registers/{key}":    {roleRead, nil, getRegister},
		"HEAD /v1/registers/{key}":   {roleRead, nil, getRegister},
		"PUT /v1/registers/{key}":    {roleMember, []string{"ttl"}, putRegister},
		"POST /v1/registers/{key}":   {roleMember, []string{"by"}, countRegister},
		"DELETE /v1/registers/{key}": {roleMember, nil, deleteRegister},
	}
}

// getRegister answers with the value of a register.
func getRegister(w http.ResponseWriter, r request) error {
	reg, err := r.api.calls.ReadRegister(r.Context(), r.key)
	switch {
	case err != nil:
		return err
	case reg.Version == 0:
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("the register %q has no value", r.key), Fix: "PUT with 'If-None-Match: *' sets it"}
	}
	return serveSmall(w, r, value{of: r.key, version: strconv.FormatUint(reg.Version, 10), expires: reg.Expires}, reg.Value)
}

// putRegister sets a register if it is at the version that the request names.
func putRegister(w http.ResponseWriter, r request) error {
	version, err := r.expected()
	if err != nil {
		return err
	}
	if version == client.AnyVersion {
		return usage("read it, and send its ETag", "If-Match: * sets no register, since what it held would be lost")
	}
	opts, err := r.lifetime()
	if err != nil {
		return err
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxRegister+1))
	if err != nil {
		return cutBody(err)
	}
	reg, err := r.api.calls.SetRegister(r.Context(), r.key, version, body, opts...)
	if err != nil {
		return r.changed(err)
	}
	w.Header().Set("ETag", strconv.Quote(strconv.FormatUint(reg.Version, 10)))
	return writeJSON(w, http.StatusOK, registerDoc{reg.Key, reg.Version, reg.Expires})
}

// deleteRegister deletes a register if it is at the version that the request names.
func deleteRegister(w http.ResponseWriter, r request) error {
	version, err := r.expected()
	if err != nil {
		return err
	}
	if version == client.AnyVersion {
		err = r.deleteExisting()
	} else {
		err = r.api.calls.DeleteRegister(r.Context(), r.key, version)
	}
	if err != nil {
		return r.changed(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// deleteExisting deletes a register at whatever version it is. "If-Match: *" does not hold for one without a value.
func (r request) deleteExisting() (err error) {
	for range deleteTries {
		var reg client.Register
		if reg, err = r.api.calls.ReadRegister(r.Context(), r.key); err != nil {
			return err
		}
		if reg.Version == 0 {
			return &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("delete %q: the register has no value", r.key)}
		}
		if err = r.api.calls.DeleteRegister(r.Context(), r.key, reg.Version); !errors.Is(err, client.ErrConflict) {
			break
		}
	}
	return err
}

// countRegister adds to the number in a register, as peer count does.
func countRegister(w http.ResponseWriter, r request) error {
	by, err := parseNumber("by", cmp.Or(r.query.Get("by"), "1"))
	if err != nil {
		return err
	}
	sum, err := r.api.calls.Count(r.Context(), r.key, by)
	return respond(w, map[string]any{"key": r.key, "count": sum}, err)
}

// expected returns the version that a register must have for a change: 0 if it must have no value, and client.AnyVersion
// if any will do.
func (r request) expected() (uint64, error) {
	match, none := r.Header.Get("If-Match"), r.Header.Get("If-None-Match")
	switch {
	case match == "" && none == "":
		return 0, &statusError{http.StatusPreconditionRequired, usage("read it, and send its ETag as If-Match, or 'If-None-Match: *' if it has no value", "a register changes only if it is at a version that the request names")}
	case match != "" && none != "" || none != "" && none != "*":
		return 0, usage("send If-Match with an ETag, or 'If-None-Match: *'", "If-Match %.40q and If-None-Match %.40q", match, none)
	case none == "*":
		return 0, nil
	case match == "*":
		return client.AnyVersion, nil
	}
	// A proxy that compresses makes the ETag a weak one.
	version, err := strconv.ParseUint(strings.Trim(strings.TrimPrefix(match, "W/"), `"`), 10, 63)
	if err != nil {
		return 0, usage("send the ETag that GET returns, such as \"3\"", "If-Match: %.40q is no version of a register", match)
	}
	return version, nil
}

// changed returns the error of a change, with advice for HTTP if the register was at another version.
func (r request) changed(err error) error {
	if !errors.Is(err, client.ErrConflict) {
		return err
	}
	return &client.Error{Code: client.CodeConflict, Message: err.Error(), Fix: "GET /v1/registers/" + encodeKey(r.key) + ", and send its ETag"}
}

// listRegisters answers with a page of registers and their values.
func listRegisters(w http.ResponseWriter, r request) error {
	limit, err := r.limit(maxRegisters)
	if err != nil {
		return err
	}
	end, err := r.by.answers.wait(r.Context())
	if err != nil {
		return err
	}
	defer end()
	list, err := r.api.calls.Registers(r.Context(), r.query.Get("prefix"), r.query.Get("after"), limit)
	if err != nil {
		return err
	}
	doc := struct {
		Registers []client.Register `json:"registers"`
		Next      string            `json:"next,omitempty"`
	}{Registers: list}
	if len(list) > 0 { // there are fewer than limit where the values are large
		doc.Next = list[len(list)-1].Key
	} else {
		doc.Registers = []client.Register{}
	}
	return writeJSON(w, http.StatusOK, doc)
}
