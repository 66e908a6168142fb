package compat

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

const debianPython = "/usr/lib/python3/dist-packages"

var (
	kazooNeed    = debian(debianPython+"/kazoo", "python3-kazoo")
	curatorNeeds = []need{debian("javac", "default-jdk-headless"), debian("/usr/share/java/curator-recipes.jar", "libcurator-recipes-java")}

	// recipes is the folder with the programs whose clients compete for locks and leadership, and fail if two hold one or a session is lost.
	recipes = filepath.Join(checkout, "overlay/internal/serve/zookeeper/compare/clients")
)

func testCurator(t *testing.T) {
	var jars []string
	for _, jar := range strings.Fields("curator-recipes curator-framework curator-client zookeeper zookeeper-jute guava slf4j-api slf4j-nop") {
		jars = append(jars, "/usr/share/java/"+jar+".jar")
	}
	testRecipes(t, "CuratorFrameworkFactory", "/curator/lock", "java", "-cp", strings.Join(jars, ":"), filepath.Join(recipes, "CuratorRecipes.java"))
}

func testKazoo(t *testing.T) {
	testRecipes(t, "KazooClient", "/kazoo/lock", "/usr/bin/python3", filepath.Join(recipes, "kazoo_recipes.py"))
}

// testRecipes runs a program of recipes with the servers that the manual gives to a constructor. Its lock must change hands while a server is dead.
func testRecipes(t *testing.T, constructor, lock string, args ...string) {
	r := startRing(t, "zookeeper")
	servers := strings.Split(setting(t, constructor), `"`)[1]
	cmd := exec.Command(args[0], append(args[1:], servers, "6")...)
	input, err := cmd.StdinPipe()
	wait.NoError(t, err)
	clients := proctest.Run(t, args[0], cmd)
	clients.Await("ready")
	r.killEach(func(dead int) {
		conn, _, err := zk.Connect([]string{serverAddr((dead+1)%3) + ":2181"}, 30*time.Second, zk.WithLogInfo(false))
		wait.NoError(t, err)
		defer conn.Close()
		holders := map[string]bool{}
		wait.For(t, "the lock has had 50 holders", func() bool {
			if waiting, _, _ := conn.Children(lock); len(waiting) > 0 {
				holders[slices.MinFunc(waiting, bySequence)] = true
			}
			return len(holders) >= 50
		})
	})
	input.Close()
	if status := clients.Wait(); status != 0 {
		t.Fatalf("exit status %d", status)
	}
	t.Log(strings.TrimSpace(clients.Log()))
}

// bySequence compares the names of sequential nodes by their last ten digits.
func bySequence(a, b string) int { return strings.Compare(a[len(a)-10:], b[len(b)-10:]) }
