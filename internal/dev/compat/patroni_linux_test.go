package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

const postgresFolders = "/usr/lib/postgresql/*/bin"

var patroniNeeds = []need{debian("patroni", "patroni"), debian(postgresFolders+"/postgres", "postgresql")}

// leaderTTL is how long Patroni's lock lasts unless its holder renews it. Patroni's manual allows no less.
const leaderTTL = 20 * time.Second

// patroniConfig takes the folder, the number of the member, the servers, the folder of PostgreSQL's programs, and leaderTTL in seconds.
const patroniConfig = `
scope: db
name: member%[2]d
%[3]s
restapi: {listen: "127.0.0.1:800%[2]d", connect_address: "127.0.0.1:800%[2]d"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {ttl: %[5]d, loop_wait: 2, retry_timeout: 9}
  initdb: [no-sync, auth: trust]
postgresql:
  listen: 127.0.0.1:543%[2]d
  connect_address: 127.0.0.1:543%[2]d
  data_dir: %[1]s/data
  pgpass: %[1]s/pgpass
  bin_dir: %[4]s
  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
  basebackup: {checkpoint: fast}
  parameters: {unix_socket_directories: %[1]s, dynamic_shared_memory_type: mmap}
`

// patroni is a member of a cluster, with its PostgreSQL.
type patroni struct {
	*proctest.Process
	number int
	psql   string
}

// startPatroni starts a member in a namespace of processes, so that Kill ends its PostgreSQL too, as the loss of its host would.
func startPatroni(t *testing.T, number int, servers string) patroni {
	t.Helper()
	dir, err := os.MkdirTemp("", "patroni")
	wait.NoError(t, err)
	bins, _ := filepath.Glob(postgresFolders)
	bin, config := bins[len(bins)-1], filepath.Join(dir, "patroni.yml")
	writeFile(t, config, fmt.Sprintf(patroniConfig, dir, number, servers, bin, leaderTTL/time.Second))
	_, err = output("chown", "postgres", dir)
	wait.NoError(t, err)
	process := start(t, "unshare", "--pid", "--mount-proc", "--kill-child", "--wd", dir,
		"setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--pdeathsig=KILL", "patroni", config)
	return patroni{process, number, filepath.Join(bin, "psql")}
}

// is returns nil if the member has a role: primary or replica. Load balancers ask in this way.
func (p patroni) is(role string) error {
	_, err := fetch(web, "GET", fmt.Sprintf("http://127.0.0.1:800%d/%s", p.number, role), "")
	return err
}

func (p patroni) sql(text string) (string, error) {
	return output(p.psql, "-XqAt", "-h", "127.0.0.1", "-p", fmt.Sprint("543", p.number), "-U", "postgres", "-c", text)
}

// timeline is a query for the number of the primary's timeline, which each promotion raises.
const timeline = "select left(pg_walfile_name(pg_current_wal_lsn()), 8)::int"

// testPatroni keeps each server dead for longer than the primary's lock lasts. The primary has to stay, and take every write.
// When the primary dies, the replica has to take its place.
func testPatroni(protocol, section string) func(*testing.T) {
	return func(t *testing.T) {
		r := startRing(t, protocol)
		first := startPatroni(t, 1, setting(t, section))
		until(t, "the first member is the primary", func() error { return first.is("primary") }, first.Process)
		second := startPatroni(t, 2, setting(t, section))
		until(t, "the second member is a replica", func() error { return second.is("replica") }, second.Process)
		wait.NoError(t, expect("")(first.sql("create table rows (n int)")))

		rows := 0
		r.killEach(func(int) {
			for end := time.Now().Add(leaderTTL + 2*time.Second); time.Now().Before(end); time.Sleep(time.Second) {
				rows++
				if err := errors.Join(first.is("primary"), second.is("replica"), expect("")(first.sql("insert into rows values (1)"))); err != nil {
					t.Fatalf("the members have not kept their roles: %v", err)
				}
			}
		})
		wait.NoError(t, expect("1")(first.sql(timeline)))
		until(t, "the replica has all rows", func() error { return expect(fmt.Sprint(rows))(second.sql("select count(*) from rows")) })

		first.Kill()
		began := time.Now()
		until(t, "the replica is the primary", func() error {
			return errors.Join(second.is("primary"), expect("2")(second.sql(timeline)))
		}, second.Process)
		wait.NoError(t, expect(fmt.Sprint(rows+1))(second.sql("insert into rows values (1); select count(*) from rows")))
		t.Logf("the replica took over %v after the primary had died", time.Since(began).Round(time.Second))
	}
}
