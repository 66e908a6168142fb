package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// bootDeb has systemd boot the system of -system, installs a deb there, and uses the service. What changes there lies in memory.
func bootDeb(t *testing.T, deb string) {
	t.Helper()
	if _, err := exec.LookPath("systemd-nspawn"); err != nil {
		t.Skip("needs systemd-nspawn, of Debian's package systemd-container")
	}
	if _, err := os.Stat(filepath.Join(*system, "lib/systemd/systemd")); err != nil || *system == "/" {
		t.Skip("needs a system to boot, as -system: debootstrap --include=systemd,systemd-sysv,dbus,curl bookworm FOLDER")
	}
	dir := t.TempDir()
	module := exec.Command("go", "build", "-o", filepath.Join(dir, "upper.wasm"), "./compute/wasm/example/upper")
	module.Dir, module.Env = "../../..", append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
	if out, err := module.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, from := range map[string]string{"chorus.deb": deb, "service.sh": "testdata/service.sh"} {
		data, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	boot := exec.Command("systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--volatile=overlay", "--private-network",
		"--system-call-filter=landlock_create_ruleset landlock_add_rule landlock_restrict_self", // a host allows them
		"--directory="+*system, "--bind="+dir+":/test", "--boot", "systemd.run=/test/service.sh")
	if groups, err := os.ReadFile("/proc/self/cgroup"); err == nil && strings.Contains(string(groups), "name=systemd") {
		boot.Env = append(os.Environ(), "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=0") // the kernel here has the older control groups
	}
	console, err := boot.CombinedOutput()
	log, _ := os.ReadFile(filepath.Join(dir, "log"))
	t.Logf("%s", log)
	if err != nil || !strings.Contains(string(log), "the service works") {
		t.Errorf("%v\n%s", err, console)
	}
}
