package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// files are a module of packages whose tests end in each way that tests can. DIR stands for its folder, which makes
// the module another one each time, so that no result is cached.
var files = map[string]string{
	"go.mod":          "module example.org/trial\n",
	"good/a_test.go":  "package good\nimport \"testing\"\nfunc TestGood(t *testing.T) { t.Log(\"all is well in DIR\") }\n",
	"bad/a_test.go":   "package bad\nimport \"testing\"\nfunc TestGood(t *testing.T) { t.Log(\"all is well\") }\nfunc TestBad(t *testing.T) { t.Run(\"part\", func(t *testing.T) { t.Error(\"one is two\") }) }\n",
	"panic/a_test.go": "package panic\nimport \"testing\"\nfunc TestPanic(t *testing.T) { var m map[int]int; m[1] = 2 }\n",
	"exit/a_test.go":  "package exit\nimport (\"fmt\"; \"os\"; \"testing\")\nfunc TestMain(m *testing.M) { m.Run(); fmt.Println(\"something leaks\"); os.Exit(3) }\nfunc TestGood(t *testing.T) {}\n",
	"crash/a_test.go": "package crash\nimport (\"testing\"; \"time\")\nvar c = make(chan int)\nfunc TestGood(t *testing.T) { t.Parallel(); <-c }\n" +
		"func TestCrash(t *testing.T) { t.Parallel(); c <- 1; time.AfterFunc(100*time.Millisecond, func() { panic(\"out of the blue\") }); time.Sleep(time.Hour) }\n",
	"skip/a_test.go":  "package skip\nimport \"testing\"\nfunc TestSkip(t *testing.T) { t.Skip(\"needs a browser\") }\nfunc TestReal(t *testing.T) { t.Skip(\"" + tier.LeftOut + "\") }\n",
	"build/a_test.go": "package build\nvar x int = \"text\"\n",
}

// module writes the files of a module into a new folder, and makes that the current one.
func module(t *testing.T, files map[string]string) {
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	t.Setenv("GOWORK", "off")
}

func TestReport(t *testing.T) {
	tier.Real(t)
	module(t, files)
	for _, tt := range []struct {
		args       string
		fails      bool
		has, lacks []string
	}{
		{"./good", false, []string{"ok  \texample.org/trial/good", "slowest packages:", "slowest tests:", "s  example.org/trial/good TestGood"}, []string{"well", "FAIL"}},
		{"./good", false, []string{"(cached)", "0.0 s  example.org/trial/good\n"}, []string{"TestGood"}},
		{"-v ./good", false, []string{"all is well"}, nil},
		{"./... -parallel=2", true, []string{
			"one is two", "--- FAIL: TestBad/part", "  example.org/trial/bad TestBad/part\n",
			"assignment to entry in nil map", "  example.org/trial/panic TestPanic\n",
			"something leaks", "  example.org/trial/exit\n    | ", "    | something leaks\n",
			`cannot use "text"`, "  example.org/trial/build\n",
		}, []string{"all is well", "\n  example.org/trial/bad\n"}},
		{"./skip", false, []string{"skipped:\n  example.org/trial/skip TestSkip\n    | needs a browser\n\nleft out: 1 tests", "0 passed, 0 failed"}, nil},
		{"./crash -parallel=2", true, []string{"    | panic: out of the blue\n"}, nil},
		{"./nowhere", true, nil, nil},
		{"./bad", true, []string{"FAILED:\n  example.org/trial/bad TestBad/part\n"}, nil},
		{"./exit", true, []string{"FAILED:\n  example.org/trial/exit\n"}, nil},
	} {
		var out strings.Builder
		err := run(&out, []stage{{1, [][]string{strings.Fields("go test -json " + tt.args)}}})
		if (err != nil) != tt.fails {
			t.Errorf("go test %s: %v", tt.args, err)
		}
		for _, want := range tt.has {
			if !strings.Contains(out.String(), want) {
				t.Errorf("go test %s: %q is missing from\n%s", tt.args, want, &out)
			}
		}
		for _, other := range tt.lacks {
			if strings.Contains(out.String(), other) {
				t.Errorf("go test %s: %q is in\n%s", tt.args, other, &out)
			}
		}
	}
}

// The second tier runs only its own tests. Those that are real have the machine to themselves.
func TestSecondTier(t *testing.T) {
	module(t, map[string]string{
		"a/a_test.go": "package a\nfunc TestQuick() {}\nfunc TestSame() { tier.Long(t) }\nfunc TestKill() { tier.Real(t) }",
		"b/b_test.go": "package b\nfunc TestSame() { tier.Real(t) }\nfunc TestStop() { tier.Real(t) }",
		"c/c_test.go": "package c\nfunc TestQuick() {}",
	})
	stages, err := secondTier([]string{"go", "test", "-v"}, groupsOf([]string{"a", "b", "c"}, "k"), 2)
	const want = "[{2 [[go test a -cpu=1 -run=^(TestSame)$ -v]]} " +
		"{1 [[go test a -parallel=1 -run=^(TestKill)$ -v] [go test b -parallel=1 -run=^(TestSame|TestStop)$ -v]]}]"
	if got := strings.ReplaceAll(fmt.Sprint(stages), " -o=k/0/ -ldflags=-s -w", ""); err != nil || got != want {
		t.Errorf("got %s, %v\nwant %s", got, err, want)
	}
	stages, err = secondTier([]string{"go", "test", "-short"}, groupsOf([]string{"a"}, "k"), 2)
	if got := fmt.Sprint(stages); err != nil || strings.Contains(got, "TestSame") || !strings.Contains(got, "TestKill") {
		t.Errorf("with -short: %s, %v", got, err)
	}
}

// Packages with the same name both run. A kept program is linked again when its package has changed, and only then.
func TestKeptPrograms(t *testing.T) {
	tier.Real(t)
	module(t, map[string]string{"go.mod": files["go.mod"], "a/good/a_test.go": files["good/a_test.go"], "b/good/a_test.go": files["good/a_test.go"]})
	test := func(want string) os.FileInfo {
		t.Helper()
		stages, err := plan(strings.Fields("go test -json -count=1"), []string{"./..."}, "kept", false)
		wait.NoError(t, err)
		var out strings.Builder
		if err := run(&out, stages); !strings.Contains(out.String(), want) {
			t.Errorf("%v: %q is missing from\n%s", err, want, &out)
		}
		program, err := os.Stat("kept/0/good.test")
		wait.NoError(t, err)
		return program
	}
	before := test("2 passed, 0 failed")
	wait.NoError(t, os.WriteFile("b/good/a_test.go", []byte(files["bad/a_test.go"]), 0o600))
	if !os.SameFile(before, test("2 passed, 1 failed")) {
		t.Error("the program of the package that has not changed was linked again")
	}
}
