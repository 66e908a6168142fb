//go:build !linux || !(amd64 || arm64)

package launch

import (
	"fmt"
	"runtime"
)

// Confinable returns why programs cannot be confined on this machine, or nil.
func Confinable() error {
	return fmt.Errorf("confinement needs Linux on amd64 or arm64, and this is %s on %s", runtime.GOOS, runtime.GOARCH)
}

// jailer starts programs.
type jailer struct{}

// start starts a program that is not to be confined.
func (jailer) start(spec *Spec, fds []int) (pid int, release func(), err error) {
	if spec.Jail != nil {
		return 0, nil, Confinable()
	}
	pid, err = startLimited(spec.Limits.Disk, func() (int, error) { return forkExec(spec, fds) })
	return pid, func() {}, err
}
