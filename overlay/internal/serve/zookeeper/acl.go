package zookeeper

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/store/mvcc"
)

// permission is a set of the five things that an access list can allow.
type permission int32

const (
	mayRead   permission = 1 << iota // the node's data, stat, children and list, and its events
	mayWrite                         // set its data
	mayCreate                        // create children
	mayDelete                        // delete children
	mayAdmin                         // set its list, and read that whole

	allPermissions = 31
)

// The schemes of identities. An entry of schemeAuth stands for the identities of the client that sends it, and is never stored.
const (
	schemeWorld  = "world"
	schemeAuth   = "auth"
	schemeDigest = "digest"
	schemeIP     = "ip"
	schemeX509   = "x509"
)

// identity is a client's name in one scheme. In an entry of schemeIP it may be a network.
type identity struct{ scheme, id string }

var anyone = identity{schemeWorld, "anyone"}

// entry gives permissions to an identity.
type entry struct {
	permission
	identity
}

// accessList says who may do what with a node. nil stands for openList.
type accessList []entry

var (
	openList  = accessList{{allPermissions, anyone}}
	openBytes = openList.encode()[1:] // as clients send it
)

// entryHead is the size of an encoded entry without its two texts, in bytes.
const entryHead = 12

// accessList reads a list, and returns codeInvalidACL for an empty one.
func (d *decoder) accessList() (accessList, error) {
	if rest, open := bytes.CutPrefix(d.b, openBytes); open && d.err == nil {
		d.b = rest
		return nil, nil
	}
	list := make(accessList, d.count(entryHead))
	for i := range list {
		list[i] = entry{permission(d.int()), identity{d.string(), d.string()}}
	}
	if len(list) == 0 {
		return nil, firstOf(d.err, codeInvalidACL)
	}
	return list, d.err
}

// accessList writes a list, or openList if it gets no entries.
func (e *encoder) accessList(list ...entry) {
	if len(list) == 0 {
		list = openList
	}
	e.int(int32(len(list)))
	for _, one := range list {
		e.int(int32(one.permission))
		e.string(one.scheme)
		e.string(one.id)
	}
}

// listFormat begins the value of a list's key. The list follows as clients send it.
const listFormat = 1

func (l accessList) encode() []byte {
	e := encoder{b: []byte{listFormat}}
	e.accessList(l...)
	return e.b
}

// decodeList reads the value of a list's key. A node without that key is open.
func decodeList(value []byte) (accessList, error) {
	if len(value) == 0 {
		return nil, nil
	}
	d := decoder{b: value[1:]}
	list, err := d.accessList()
	if value[0] != listFormat || err != nil || len(d.b) > 0 {
		return nil, fmt.Errorf("access list for ZooKeeper clients: %w", mvcc.ErrNewer)
	}
	return list, nil
}

// listKey returns the key of a node's list. It is the last of countersOf, so it is deleted with the node.
func listKey(path string) []byte { return counterKey(path, storedList) }

// distinguishedName matches a name of RFC 2253, with the keywords that Java knows. Like Java, it takes the empty name.
var distinguishedName = sync.OnceValue(func() *regexp.Regexp {
	const part = `\s*(CN|C|L|ST?|OU?|T|IP|STREET|DC|DNQ(UALIFIER)?|SURNAME|GIVENNAME|INITIALS|GENERATION|EMAIL(ADDRESS)?|UID|SERIALNUMBER|(OID\.)?\d+(\.\d+)+)` +
		`\s*=(\s*"([^"\\]|\\.)*"\s*|([^,;+"<>\\]|\\.)*)`
	return regexp.MustCompile(`(?is)^(` + part + `([,;+]` + part + `)*)?$`)
})

// fault says what is wrong with an identity in a list, or returns "".
func (i identity) fault() string {
	valid, want := false, ""
	switch i.scheme {
	case schemeWorld:
		valid, want = i == anyone, "anyone"
	case schemeDigest:
		valid, want = strings.Count(strings.TrimRight(i.id, ":"), ":") == 1, "USER:HASH"
	case schemeIP:
		_, err := port.ParseNetwork(i.id)
		valid, want = err == nil, "an address, or ADDRESS/BITS"
	case schemeX509:
		valid, want = distinguishedName().MatchString(i.id), "the subject of a certificate, such as CN=app,O=example"
	default:
		return fmt.Sprintf("the scheme %.40q is not supported", i.scheme)
	}
	if valid {
		return ""
	}
	return fmt.Sprintf("an ID of the scheme %s must be %s", i.scheme, want) // the ID may be a password, so it is not logged
}

// masked returns the list without the hashes of passwords, for clients that may not change it.
func (l accessList) masked() accessList {
	l = slices.Clone(l)
	for i := range l {
		if user, _, _ := strings.Cut(l[i].id, ":"); l[i].scheme == schemeDigest {
			l[i].id = user + ":x"
		}
	}
	return l
}

// list returns the access list of a node.
func (v *view) list(ctx context.Context, path string) (accessList, error) {
	kv, err := v.key(ctx, listKey(path))
	if err != nil {
		return nil, err
	}
	return decodeList(kv.Value)
}

// permit returns codeNoAuth unless the view's client may make the read op of a node. It returns the node's list as the client
// may see it.
func (v *view) permit(ctx context.Context, op opcode, path string, n *node) (accessList, error) {
	if path == configPath && n.ctime == 0 && !n.marked { // see keepConfig
		return accessList{{mayRead, anyone}}, nil
	}
	if !n.marked && path != "/" { // an older peer can overwrite the mark of the root, but not its list
		return nil, nil
	}
	list, err := v.list(ctx, path)
	switch {
	case err != nil:
		return nil, err
	case op == opGetACL && v.who.may(list, mayAdmin):
		return list, nil
	case v.who.may(list, mayRead):
		return list.masked(), nil
	default:
		return nil, codeNoAuth
	}
}
