package compare

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var installed = flag.Bool("installed", false, "test with the clients and the server of ZooKeeper that are installed, as make zookeeper does")

var classPath = flag.String("classpath", jars+"/zookeeper.jar", "run the server of ZooKeeper from this class path, such as that of another release")

const (
	commandLine = "/usr/share/zookeeper/bin/zkCli.sh"
	jars        = "/usr/share/java"
	python      = "/usr/bin/python3" // the one that Debian's packages are for
)

// packages has a file of each package that a test may need.
var packages = map[string]string{
	"default-jdk-headless":    "javac",
	"zookeeper":               commandLine,
	"libzookeeper-java":       jars + "/zookeeper.jar",
	"libcurator-recipes-java": jars + "/curator-recipes.jar",
	"python3-kazoo":           "/usr/lib/python3/dist-packages/kazoo/client.py",
	"python3-pytest":          "/usr/lib/python3/dist-packages/pytest/__init__.py",
	"python3-mock":            "/usr/lib/python3/dist-packages/mock/__init__.py",
	"python3-objgraph":        "/usr/lib/python3/dist-packages/objgraph.py",
}

// need skips a test if packages are not installed, and names them.
func need(t *testing.T, names ...string) {
	t.Helper()
	if !*installed {
		t.Skip("run by make zookeeper, with Debian's packages of ZooKeeper")
	}
	missing := slices.DeleteFunc(names, func(name string) bool {
		_, err := exec.LookPath(packages[name])
		if err != nil && filepath.IsAbs(packages[name]) {
			_, err = os.Stat(packages[name])
		}
		return err == nil
	})
	if len(missing) > 0 {
		t.Skipf("not installed: %s: apt-get install them", strings.Join(missing, ", "))
	}
}

// java returns a command that runs a class of the folder clients.
func java(t *testing.T, class string, args ...string) *exec.Cmd {
	t.Helper()
	var path []string
	for _, jar := range []string{"curator-recipes", "curator-framework", "curator-client", "zookeeper", "zookeeper-jute", "guava", "slf4j-api", "slf4j-nop"} {
		path = append(path, filepath.Join(jars, jar+".jar"))
	}
	classes := t.TempDir()
	jars := strings.Join(path, string(os.PathListSeparator))
	if out, err := exec.Command("javac", "-cp", jars, "-d", classes, filepath.Join("clients", class+".java")).CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return exec.Command("java", append([]string{"-cp", classes + string(os.PathListSeparator) + jars, class}, args...)...)
}
