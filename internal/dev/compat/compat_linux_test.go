package compat

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

var pattern = flag.String("programs", "", "a pattern of the names of the programs to run, such as . for all; empty: none")

// need is a file that a test needs, and the command that installs it. The file is a program on the path, or a pattern of absolute paths.
type need struct{ file, install string }

func debian(file, packages string) need { return need{file, "apt-get install " + packages} }

func condaForge(program, packages string) need {
	return need{program, "micromamba create -p DIR -c conda-forge " + packages + ", and put DIR/bin on the path"}
}

func (n need) installed() bool {
	if filepath.IsAbs(n.file) {
		found, _ := filepath.Glob(n.file)
		return len(found) > 0
	}
	_, err := exec.LookPath(n.file)
	return err == nil
}

var tested = []struct {
	name  string
	needs []need
	test  func(*testing.T)
}{
	{"kubernetes", kubernetesNeeds, testKubernetes},
	{"kubernetes-move", append([]need{debian("etcd", "etcd-server")}, kubernetesNeeds...), testKubernetesMove},
	{"kubernetes-cost", append([]need{debian("etcd", "etcd-server")}, kubernetesNeeds...), testKubernetesCost},
	{"patroni-etcd", append([]need{debian(debianPython+"/etcd", "python3-etcd")}, patroniNeeds...), testPatroni("etcd", "etcd3: ")},
	{"patroni-zookeeper", append([]need{kazooNeed}, patroniNeeds...), testPatroni("zookeeper", "zookeeper: ")},
	{"clickhouse", []need{debian("clickhouse-server", "clickhouse-server")}, testClickHouse},
	{"curator", curatorNeeds, testCurator},
	{"kazoo", []need{kazooNeed}, testKazoo},
	{"traefik", []need{condaForge("traefik", "traefik")}, testTraefik},
	{"coredns", []need{condaForge("coredns", "coredns")}, testCoreDNS},
	{"deploy-compose", []need{condaForge("docker-compose", "docker-compose"), engineNeed}, testCompose},
	{"deploy-kubernetes", append([]need{condaForge("kubectl", "kubernetes-client"), engineNeed}, kubernetesNeeds...), testManifest},
}

// The test that runs on the program's host finds the program peer and the servers' network namespaces in these variables.
const peerVariable, hostsVariable = "CHORUS_COMPAT_PEER", "CHORUS_COMPAT_HOSTS"

// programAddr is the address of the host on which the programs run.
const programAddr = "10.0.0.10"

// serverAddr returns the address of a server, from 0 to 2.
func serverAddr(i int) string { return fmt.Sprint("10.0.0.", i+1) }

func TestPrograms(t *testing.T) {
	tier.Real(t)
	if *pattern == "" {
		t.Skip("run by make programs")
	}
	chosen, err := regexp.Compile(*pattern)
	wait.NoError(t, err)
	binary, inside := os.LookupEnv(peerVariable)
	if !inside {
		binary = programs.Peer(t)
	}
	var names, missing []string
	matched := false
	for _, p := range tested {
		if names = append(names, p.name); !chosen.MatchString(p.name) {
			continue
		}
		matched = true
		t.Run(p.name, func(t *testing.T) {
			before := len(missing)
			for _, n := range p.needs {
				if !n.installed() {
					missing = append(missing, fmt.Sprintf("%s needs %s: %s", p.name, n.file, n.install))
				}
			}
			switch {
			case len(missing) > before:
				t.Skip("not installed")
			case inside:
				p.test(t)
			default:
				isolate(t, p.name, binary)
			}
		})
	}
	if !matched {
		t.Errorf("no program matches %q; there are %s", *pattern, strings.Join(names, ", "))
	}
	if len(missing) > 0 {
		t.Logf("NOT INSTALLED, and so not tested:\n%s", strings.Join(missing, "\n"))
	}
}

// isolate makes the four hosts, and runs the test of a program on the fourth.
func isolate(t *testing.T, name, binary string) {
	network := netns.NewNetwork(t)
	var hosts []string
	for i := range 3 {
		hosts = append(hosts, network.Host(fmt.Sprint("server", i+1), serverAddr(i)+"/24"))
	}
	self, err := os.Executable()
	wait.NoError(t, err)
	// PostgreSQL runs as another user, who cannot enter a folder of t.TempDir.
	dir, err := os.MkdirTemp("", "compat")
	wait.NoError(t, err)
	defer os.RemoveAll(dir)
	wait.NoError(t, os.Chmod(dir, 0o755))

	// The shell stays as the first process of the namespace, since that one has to reap orphans.
	cmd := exec.Command("ip", "netns", "exec", network.Host("program", programAddr+"/24"),
		"unshare", "--pid", "--ipc", "--mount-proc", "--kill-child", "sh", "-c", `"$@"; exit`, "sh",
		self, "-test.v", "-test.timeout=20m", "-test.run=^TestPrograms$", "-programs=^"+name+"$")
	cmd.Env = []string{
		tier.Variable + "=1", peerVariable + "=" + binary, hostsVariable + "=" + strings.Join(hosts, " "),
		"PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH"), "TMPDIR=" + dir, "HOME=" + dir,
	}
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	wait.NoError(t, cmd.Run())
}
