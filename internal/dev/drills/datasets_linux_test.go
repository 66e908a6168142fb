package drills

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

// Only a Go program can own the run of a dataset, and it has to be a member. That would change the majorities in the other drills, so
// datasets have drills of their own, in which the test's process joins the ring.

// datasets is that program. It runs no tasks: its plans have no functions, so each peer of today's release can run them.
type datasets struct {
	node  *overlay.Node
	kept  data.Set[int, []byte]
	saved atomic.Int64 // the last item that was acknowledged
}

const datasetRows = 400

// addDatasets has the program join the ring at a peer, and adds its kind to the workload.
func (r *ring) addDatasets(at *site) *datasets {
	r.t.Helper()
	node, err := overlay.Join(r.t.Context(), overlay.Config{
		Name: "program", Home: filepath.Join(r.t.TempDir(), "home"), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Workers: -1,
		Peers: []string{strings.TrimSpace(at.Must("invite", "-q"))},
	})
	wait.NoError(r.t, err)
	r.t.Cleanup(func() { node.Close() })
	d := &datasets{node: node}
	d.kept = data.From(func(yield func(int, []byte) bool) {
		for i := range datasetRows {
			yield(i, noise(i, 1<<10)) // so that the parts are files, which are lost with their peers
		}
	}).Distinct().Parts(4).Keep()
	r.stop()
	r.addKinds([]kind{{"datasets", slow, d.joinAndSave, d.check}})
	r.start()
	r.goesOn()
	return d
}

// joinAndSave joins the kept set with rows that have the item's number, and saves the result.
func (d *datasets) joinAndSave(ctx context.Context, _ caller, n int) error {
	joined := data.Join(data.From(slices.All(slices.Repeat([]int{n}, datasetRows))), d.kept)
	rows, err := joined.Sort().Collect(ctx, d.node)
	if err != nil {
		return err
	}
	for i := range datasetRows {
		if len(rows) != datasetRows || rows[i].Key != i || rows[i].Value.Left != n || !slices.Equal(rows[i].Value.Right, noise(i, 1<<10)) {
			return acked.Wrongf("row %d of %d differs", i, len(rows))
		}
	}
	if err = joined.Save(ctx, d.node, "joined"); err == nil {
		d.saved.Store(int64(n))
	}
	return err
}

// check has SQL read the saved set, which must be whole and of one item.
func (d *datasets) check(ctx context.Context, at caller, n int) error {
	query := `select min("Left") from joined having min("Left") = max("Left") and count(distinct key) = count(*) and count(*) = ` + fmt.Sprint(datasetRows)
	out, err := at.Run("sql", query, "--timeout", remaining(ctx))
	if err != nil && strings.Contains(err.Error(), "there is no table") {
		return acked.Wrongf("%v", err)
	}
	_, value, _ := strings.Cut(out, "\n") // after the header
	return acked.Counter([]byte(strings.TrimSpace(value)), err, min(n, int(d.saved.Load())), at.begun())
}

// loseDatasets has a program run datasets while one peer dies, and then all. After the program has left, the ring is restored from a backup.
func loseDatasets(r *ring) {
	d := r.addDatasets(r.members[0])
	dead := r.any()
	dead.Kill()
	r.callAt(r.others(dead))
	r.goesOn()
	r.restart(dead)
	r.callAt(r.members)
	r.well()
	cutPower(r)
	r.goesOn()
	r.stop()
	wait.NoError(r.t, d.node.Leave(r.t.Context()))
	r.kinds[len(r.kinds)-1].write = func(context.Context, caller, int) error { return nil }
	r.start()
	restoreSlowBackup(r)
}

// upgradeWithDatasets has a program run datasets while two peers are of the second release, and while they are upgraded.
func upgradeWithDatasets(r *ring) {
	r.addDatasets(r.members[0])
	upgradeSecond(r)
}
