package compat

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/proctest"
)

// clickHouseConfig takes the folder, the number of the replica, and the servers.
const clickHouseConfig = `<yandex>
	<path>%[1]s/</path> <logger><level>warning</level><console>1</console></logger>
	<listen_host>127.0.0.1</listen_host> <http_port>812%[2]d</http_port> <tcp_port>900%[2]d</tcp_port>
	<interserver_http_host>127.0.0.1</interserver_http_host> <interserver_http_port>901%[2]d</interserver_http_port>
	<mark_cache_size>100000000</mark_cache_size>
	<users_config>config.xml</users_config> <profiles><default/></profiles> <quotas><default/></quotas>
	<users><default><password/><profile>default</profile><quota>default</quota><networks><ip>127.0.0.1</ip></networks></default></users>
	<zookeeper>%[3]s</zookeeper>
</yandex>`

// clickHouse is one replica of a table.
type clickHouse struct {
	*proctest.Process
	t      *testing.T
	number int
	config string
}

func newClickHouse(t *testing.T, number int) *clickHouse {
	dir, nodes := t.TempDir(), ""
	for i := range 3 {
		nodes += strings.Replace(setting(t, "<node>"), serverAddr(0), serverAddr(i), 1)
	}
	c := &clickHouse{t: t, number: number, config: filepath.Join(dir, "config.xml")}
	writeFile(t, c.config, fmt.Sprintf(clickHouseConfig, dir, number, nodes))
	c.start()
	c.do(fmt.Sprintf("create table rows (n UInt32) engine ReplicatedMergeTree('/rows', 'replica%d') order by n", number))
	return c
}

func (c *clickHouse) start() {
	c.Process = start(c.t, "clickhouse-server", "--config-file="+c.config)
	c.do("select 1")
}

func (c *clickHouse) query(text string) (string, error) {
	return fetch(web, "POST", fmt.Sprint("http://127.0.0.1:812", c.number), text)
}

// do repeats a statement until it succeeds. ClickHouse begins a new session whenever it loses a connection, and is read-only meanwhile.
// It recognises an insert that is repeated.
func (c *clickHouse) do(text string) {
	c.t.Helper()
	until(c.t, text, func() error { _, err := c.query(text); return err }, c.Process)
}

// has waits until the replica has the rows from 1 to n, each once.
func (c *clickHouse) has(n int) {
	c.t.Helper()
	until(c.t, fmt.Sprintf("replica %d has %d rows", c.number, n), func() error {
		return expect(fmt.Sprintf("%d\t%[1]d\t%[1]d", n))(c.query("select count(), uniqExact(n), max(n) from rows"))
	}, c.Process)
}

// Two replicas take inserts in turns while servers die. Then one misses 300 inserts, and has to catch up.
func testClickHouse(t *testing.T) {
	r := startRing(t, "zookeeper")
	first, second := newClickHouse(t, 1), newClickHouse(t, 2)
	rows := 0
	insert := func(at *clickHouse) {
		rows++
		at.do(fmt.Sprintf("insert into rows values (%d)", rows))
	}
	r.killEach(func(int) {
		for range 10 {
			insert(first)
			insert(second)
		}
		first.has(rows)
		second.has(rows)
	})
	second.Kill()
	for range 300 {
		insert(first)
	}
	second.start()
	second.has(rows)
	first.has(rows)
}
