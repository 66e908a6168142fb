package proctest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// Build builds the program peer into a folder, and returns its path.
func Build(dir string) (binary string, err error) {
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/chorus-net/chorus").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	binary = filepath.Join(dir, "peer")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", binary, "./cmd/peer")
	build.Dir = strings.TrimSpace(string(root))
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build peer: %w\n%s", err, out)
	}
	return binary, nil
}
