package main

// examplePage says what the examples of a page need beyond their own text. Most need nothing: they run at ada, the first of a ring of three,
// in a folder with the files of testdata/examples/PAGE.
type examplePage struct {
	ownRing bool                   // the page starts its first peer itself, or needs none
	runBy   string                 // the make target that runs the page's commands, in place of TestExamples
	env     []string               // further variables of the shell
	fill    []string               // pairs of a placeholder and what stands for it
	notes   map[string]exampleNote // by the beginning of an example; the longest counts
}

// exampleNote says how an example differs from one that runs to its end and prints what the page shows.
type exampleNote struct {
	leftOut  string // why it cannot run
	isText   bool   // the block that it begins has no commands
	long     bool   // it keeps the processors busy for long, and runs only with -examples.long
	needs    string // an optional program, whose earlier examples it builds on
	ringLost bool   // all peers are killed first
	atPeer   string // the line that starts the peer of which it speaks, if that is not the last one
	before   string // commands for what the page assumes, or says in words
	prints   string // a pattern of the output, where the page shows none or only a sample
	runsOn   bool   // it does not end
}

// The shell has no other programs than these, so that a new example cannot change the machine that runs the test.
var (
	usualPrograms    = []string{"go", "sh", "base64", "cat", "chmod", "date", "grep", "head", "sleep", "tail", "echo", "wc"}
	optionalPrograms = []string{"curl", "etcdctl", "nc"} // examples with one that is not installed are skipped
)

// neverRun has patterns of commands that no page runs, and the reasons.
var neverRun = map[string]string{
	`\bsudo `:                   "it changes the system; make install-test tries the packages and the service",
	`^(CHORUS_E2E=1 )?go test `: "it tests or measures in a checkout",
	`^make `:                    "it builds, tests or measures in a checkout, for minutes",
	`^\.ci/run `:                "it runs this test",
}

var (
	notCommands = exampleNote{isText: true}
	takesLong   = exampleNote{long: true}
)

const (
	buildWords = `GOOS=wasip1 GOARCH=wasm go build -buildmode=c-shared -o words.wasm ./compute/wasm/example/mapwords
		GOOS=wasip1 GOARCH=wasm go build -buildmode=c-shared -o sum.wasm ./compute/wasm/example/sum`
	clickNow = `echo "{\"page\": \"/\", \"time\": \"$(date -u +%FT%TZ)\"}" | peer append clicks`
)

var examplePages = map[string]examplePage{
	"README.md": {
		ownRing: true,
		env:     []string{"PEER_BACKUP_PASSPHRASE_FILE=passphrase"},
		fill:    []string{"go run ./cmd/peer", "peer"},
		notes: map[string]exampleNote{
			"go run ./cmd/peer demo": {runsOn: true, prints: `still reads 100 of 100 keys`},
			"0.0s  ada":              notCommands,
			"go install":             {leftOut: "it needs the network; make install-test runs it from a local git repository"},
			"peer get greeting":      {prints: `^hello`},
			"peer submit sha256":     {prints: `1000 done`},
			"peer run --home /tmp/chorus/bob --name bob --listen /ip4/127.0.0.1/tcp/4802":        {before: "peer wait --home /tmp/chorus/bob --timeout 3m"},
			"peer run --home /tmp/chorus/bob --name bob --listen /ip4/127.0.0.1/tcp/4802 --join": {},
			`peer sql "select * from`: {prints: `\nthe +\d+\n`},
			`peer sql "select page`:   {prints: `/1 +3\n`},
			"cat words/":              {prints: `^ *\d+ in\.md`},
			"peer append":             {prints: `appended 5 events`},
			"peer table read":         {runsOn: true, prints: `"views":`},
		},
	},
	"backup.md": {notes: map[string]exampleNote{
		"peer backup monday":          {before: "peer put photos/7 --file 7.jpeg; peer count visits", prints: `wrote monday: .* of ring chorus`},
		"peer restore monday --merge": {before: "peer del photos/7", prints: `restored 1 key`},
		"peer restore monday --home":  {ringLost: true, prints: `restored 1 key and 1 register\n(?s:.*)next: peer run`},
	}},
	"allowing.md": {notes: map[string]exampleNote{
		"peer run --allow-from": {leftOut: "it needs a second machine"},
		"peer programs":         {atPeer: "peer run --allow-from self", prints: `any +1 `},
		"[program.":             notCommands,
		`{"`:                    notCommands,
		"peer submit --warm":    {leftOut: "it needs Python; TestPythonExample of internal/program runs the worker"},
	}},
	"batch.md": {notes: map[string]exampleNote{
		"peer submit --files 'films": {leftOut: "it needs ffmpeg and films"},
		"peer submit thumb":          {leftOut: "it needs ffmpeg and films"},
		"printf":                     {atPeer: "peer run --allow-from self"},
		"cat counts":                 {prints: `^ *3\n`},
		"peer submit --files 'notes/*.txt' --durable": {prints: `of 2 tasks is under way`},
		"peer job get": {prints: `2 tasks, 2 done`},
	}},
	"closed-rings.md": {fill: []string{
		"PEER-ID", `$(peer status --home /tmp/chorus/bob -o json | grep -o '12D3Koo[[:alnum:]]*' | head -n 1)`,
		"promote PEER", "promote dot", "--inviter PEER", "--inviter bob", "demote PEER", "demote dot", "DIR", "/tmp/dot --name dot", "TOKEN", "$(peer invite)", "revoke PEER", "revoke dot",
	}},
	"commands.md": {notes: map[string]exampleNote{
		"timeout = ":                 notCommands,
		"waiting for the peer":       notCommands,
		"peer completion fish":       {leftOut: "it needs fish"},
		"peer completion powershell": {leftOut: "it needs PowerShell"},
	}},
	"containers.md": {runBy: "programs PROGRAMS=deploy"},
	"datasets.md": {notes: map[string]exampleNote{
		"CHORUS_JOIN=": {leftOut: "it needs the reader's program; the tests of overlay/data run one so"},
	}},
	"etcd.md": {notes: map[string]exampleNote{
		"etcdctl lock":                {prints: `mylock/\w+ has token \d+`},
		"peer get app/foo":            {needs: "etcdctl"},
		"etcdctl --endpoints=https":   {prints: `foo\nbar`},
		"curl http":                   {atPeer: "peer run --etcd app=127.0.0.1:2379", before: "peer put app/foo bar", prints: `"key":"Zm9v".*"value":"YmFy"`},
		"etcdctl --endpoints=OLD:":    {leftOut: "it needs a server of etcd"},
		"peer restore old.db":         {needs: "etcdctl", atPeer: "peer run --etcd app=127.0.0.1:2379", before: "etcdctl snapshot save old.db", prints: `restored \d+ keys?`},
		"etcdctl snapshot save":       {prints: `app\.db`},
		"etcdutl ":                    {leftOut: "it needs etcd's tools"},
		`l, err := net.Listen("tcp",`: notCommands,
	}},
	"http.md": {ownRing: true, notes: map[string]exampleNote{"data: ": notCommands, "pd.read_parquet": notCommands}},
	"keys.md": {notes: map[string]exampleNote{
		"stored greeting":    notCommands,
		"peer get greeting":  {prints: `^hello`},
		"peer del --prefix":  {before: "peer put songs/old la", prints: `deleted \d+ keys? with the prefix "songs/"`},
		"peer put films/one": {before: "head -c 3000000 /dev/urandom > one.mkv"},
		"peer watch":         {before: "peer put songs/aria la", runsOn: true, prints: `put songs/aria`},
	}},
	"kubernetes.md": {runBy: "programs"},
	"mapreduce.md": {notes: map[string]exampleNote{
		"peer mapreduce --map words.wasm --reduce sum.wasm 'docs/*.md' --out": {prints: `\d+ rows from \d+ inputs(?s:.*)heaviest key: (the|\|), with \d+ values`},
		"grep":                  {prints: `peer,\d+`},
		"var words":             notCommands,
		"peer mapreduce result": {prints: `\d+ rows from \d+ inputs`},
	}},
	"measure.md": {notes: map[string]exampleNote{
		"peer bench":                 takesLong,
		"peer netsim":                takesLong,
		"peer bench wasm":            {long: true, before: "GOOS=wasip1 GOARCH=wasm go build -o upper.wasm ./compute/wasm/example/upper"},
		"peer bench choose":          {long: true, prints: `consistency: Take`},
		"peer bench kv --w quorum,a": {long: true, prints: `against quorum`},
	}},
	"network.md": {
		fill:  []string{"10.0.0.7", "127.0.0.1"},
		notes: map[string]exampleNote{"none of the peers": notCommands},
	},
	"operations.md": {fill: []string{"p2 p3", "bob cyd"}, notes: map[string]exampleNote{
		"error identity-in-use": notCommands,
		"peer peers":            {prints: `PEER +ID +STATE +VERSION(?s:.*)cyd +\w+ +alive`},
		"peer forget":           {leftOut: "it needs two peers that have been gone for long; TestForgetByForce in overlay has such a ring"},
		"peer verify":           {prints: `ada: read .*; no damage\nbob: read .*; no damage\ncyd: read .*; no damage`},
		"peer salvage":          {leftOut: "it needs a folder that was set aside; TestSalvage has one"},
		"peer times":            {before: "peer put greeting hello", prints: `PEER +STAGE +COUNT +P50 +P99 +MOST +SUM(?s:.*)disk.sync`},
	}},
	"ordered.md": {notes: map[string]exampleNote{
		"peer put bank/ada":              {prints: `stored bank/ada at version 2: 2 or more of 3 replicas synced it, led by`},
		"peer lock bank/nightly":         {prints: `backed up`},
		"peer lock bank/door":            {prints: `stored bank/safe/gold at version`},
		"peer elect bank/head ada:80":    {runsOn: true, prints: `serving`},
		"peer elect bank/head --follow ": {runsOn: true, prints: `ada:80`},
	}},
	"placement.md": {notes: map[string]exampleNote{"risk: ": notCommands}},
	"registers.md": {notes: map[string]exampleNote{
		"visits, err :=":      notCommands,
		"peer ls --registers": {before: "peer put lock bert --if-version 0"},
		"peer watch":          {before: "peer del lock --register; peer put lock bert --if-version 0 --ttl 5s", runsOn: true},
	}},
	"sites.md": {ownRing: true, notes: map[string]exampleNote{"peer netsim": {long: true, prints: `lost +0 of \d+ acknowledged`}}},
	"sql.md": {notes: map[string]exampleNote{
		`peer sql "select page`:            {before: "peer append clicks events.jsonl", prints: `/help +2`},
		`peer sql 'select * from "reports`: {before: `peer put reports/2024/may.csv $'total\n7\n'`, prints: `total\n +7`},
		"peer sql --format lines":          {before: buildWords, prints: `key +n +sum\n\w+ +\d+ +\d+`},
		"peer sql --explain":               {prints: `runs on this machine alone: the files are small`},
		"STEP ":                            notCommands,
		"type total struct":                notCommands,
	}},
	"storage.md": {notes: map[string]exampleNote{"fail  disk": notCommands, "peer lost": {prints: `^nothing is lost`}}},
	"streams.md": {notes: map[string]exampleNote{
		"peer stream run":            {before: clickNow},
		"peer table read views --fo": {runsOn: true, prints: `\{"window_start":"\S+","window_end":"\S+","page":"/","views":1\}`},
		"peer stream ls":             {prints: `STREAM +PEER +COMPLETE UP TO.*\nviews +(ada|bob|cyd) `},
		"peer stream stop":           {before: "peer append clicks late.jsonl; until peer table read views_late | grep soon; do sleep 0.2; done"},
		"select page":                notCommands,
	}},
	"tables.md": {notes: map[string]exampleNote{
		"peer append clicks events.jsonl":    {prints: `appended 3 events to clicks, the last one at 3`},
		"tail -F":                            {runsOn: true},
		"peer table read clicks --last":      {runsOn: true, prints: `/access`},
		"peer append clicks events.jsonl --": {before: "head -n 2 events.jsonl | peer append clicks --sender web1", prints: `appended 1 event to clicks, .*; 2 more were there already`},
		"peer table read clicks --from":      {prints: `^\{"position":2,"event":\{"page":"/help","user":7\}\}\n`},
		"peer table ls":                      {prints: `clicks +7 .* 7 days, at most 1.0 GiB`},
		`peer sql "select max(n)`:            {prints: `\b2\n`},
	}, fill: []string{"--from 201199", "--from 2"}},
	"tasks.md": {notes: map[string]exampleNote{
		"peer submit sha256":                  {prints: `f5201cf555e7b13e0dc1d8c025407e0d2d96eb5728d49be67c29becdc1ee44ba(?s:.*)3 tasks, 3 done, 0 failed`},
		"peer submit sha256 --text x --needs": {prints: `no peer known here fits`},
		"peer submit upper.wasm":              {prints: `SHOUT THIS`},
		"peer submit sleep":                   {prints: `20 done`},
		"// It may run":                       notCommands,
		"0 has 1000 bytes":                    notCommands,
	}},
	"testing.md": {notes: map[string]exampleNote{"the combine function": notCommands}},
	"zookeeper.md": {notes: map[string]exampleNote{
		"zkCli.sh":                    {leftOut: "it needs ZooKeeper's command line; make zookeeper runs that"},
		"[zk: ":                       notCommands,
		"echo mntr":                   {prints: `zk_server_state`},
		`l, err := net.Listen("tcp",`: notCommands,
	}},
}
