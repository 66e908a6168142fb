package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// testCompose runs the services of deploy/compose.yaml as Compose reads them.
func testCompose(t *testing.T) {
	text, err := output("docker-compose", "-f", checkout+"/deploy/compose.yaml", "config", "--format", "json")
	wait.NoError(t, err)
	var file struct {
		Services map[string]struct {
			Command     []string
			Environment map[string]string
			Healthcheck struct{ Test []string }
			Volumes     []struct{ Source, Target string }
			Secrets     []struct{ Target string }
		}
	}
	wait.NoError(t, json.Unmarshal([]byte(text), &file))
	e, volumes := newEngine(t), map[string]string{}
	mounts := func(service string) map[string]string {
		m := map[string]string{"/tmp": e.volume(imageUser, 0o755)}
		for _, v := range file.Services[service].Volumes {
			if volumes[v.Source] == "" {
				volumes[v.Source] = e.volume(imageUser, 0o755)
			}
			m[v.Target] = volumes[v.Source]
		}
		for _, s := range file.Services[service].Secrets {
			dir := e.volume(0, 0o755)
			m[filepath.Dir(s.Target)] = dir
			e.secret(filepath.Join(dir, filepath.Base(s.Target)), httpToken, imageUser, 0o400)
		}
		return m
	}
	for _, name := range []string{"ada", "bob", "cyd"} {
		s := file.Services[name]
		var env []string
		for key, value := range s.Environment {
			env = append(env, key+"="+value)
		}
		c := e.add(name, s.Command, env, mounts(name))
		c.ready = func() error { _, err := c.exec(s.Healthcheck.Test[1:]...); return err }
		c.start()
	}
	e.containers[0].awaitReady()
	invite := container{e: e, name: "invite", mounts: mounts("invite"), netns: e.containers[2].netns}
	if printed := invite.must(append([]string{"peer"}, file.Services["invite"].Command...)...); printed != "" {
		t.Errorf("the log of the service invite has %q", printed)
	}
	e.exercise(volumes["ada"], func(token string) { e.secret(volumes["join"]+"/token", token, imageUser, 0o600) })
}

// podSpec has what the test takes from a Pod.
type podSpec struct {
	Containers []struct {
		Args  []string
		Env   []struct{ Name, Value string }
		Ports []struct {
			Name          string
			ContainerPort int
		}
		VolumeMounts                  []struct{ Name, MountPath string }
		LivenessProbe, ReadinessProbe struct{ HTTPGet struct{ Path, Port string } }
	}
	Volumes []struct {
		Name   string
		Secret struct{ DefaultMode os.FileMode }
	}
}

// admit has a real API server check deploy/kubernetes.yaml, and returns the Pod and the name of the servers' Service.
func admit(t *testing.T) (pod podSpec, service string) {
	c := newControlPlane(t)
	r := c.startServers()
	server := c.startAPIServer(c.command("kube-apiserver"))
	kubectl := func(args ...string) string {
		out, err := output(append([]string{"kubectl", "--kubeconfig", c.below("/etc/kubernetes/super-admin.conf"), "--warnings-as-errors"}, args...)...)
		wait.NoError(t, err)
		return out
	}
	c.answers("the namespace exists", core, 200)
	kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted")
	var list struct {
		Items []struct {
			Spec struct {
				ServiceName string
				Template    struct{ Spec podSpec }
			}
		}
	}
	answer := kubectl("apply", "--dry-run=server", "--validate=strict", "-o", "json", "-f", checkout+"/deploy/kubernetes.yaml")
	wait.NoError(t, json.Unmarshal([]byte(answer), &list))
	server.Kill()
	for _, p := range r.Peers {
		p.Kill()
	}
	return list.Items[0].Spec.Template.Spec, list.Items[0].Spec.ServiceName
}

// testManifest runs the Pods of deploy/kubernetes.yaml as an API server reads them. Volumes have the owners and modes that fsGroup gives.
func testManifest(t *testing.T) {
	pod, service := admit(t)
	spec, e := pod.Containers[0], newEngine(t)
	shared := map[string]string{"join": e.volume(0, 0o755), "http": e.volume(0, 0o755)}
	modes, ports := map[string]os.FileMode{}, map[string]int{}
	for _, v := range pod.Volumes {
		modes[v.Name] = v.Secret.DefaultMode
	}
	for _, p := range spec.Ports {
		ports[p.Name] = p.ContainerPort
	}
	e.secret(shared["http"]+"/token", httpToken, 0, modes["http"])
	var env []string
	for _, v := range spec.Env {
		env = append(env, v.Name+"="+v.Value)
	}
	for i := range 3 {
		name := fmt.Sprint("chorus-", i)
		mounts := map[string]string{}
		for _, m := range spec.VolumeMounts {
			if mounts[m.MountPath] = shared[m.Name]; shared[m.Name] == "" {
				mounts[m.MountPath] = e.volume(0, 0o775|os.ModeSetgid)
			}
		}
		args := strings.Fields(strings.NewReplacer("$(POD)", name, "$(NAMESPACE)", "default").Replace(strings.Join(spec.Args, " ")))
		c := e.add(name+"."+service, args, env, mounts)
		live, ready := spec.LivenessProbe.HTTPGet, spec.ReadinessProbe.HTTPGet
		c.ready = c.probe(ports[ready.Port], ready.Path)
		c.start()
		until(t, name+" lives", c.probe(ports[live.Port], live.Path), c.Process)
	}
	first := e.containers[0]
	first.awaitReady()
	if e.containers[1].ready() == nil {
		t.Error("a server without a token is ready")
	}
	setToken := func(token string) { e.secret(shared["join"]+"/token", token, 0, modes["join"]) }
	setToken(first.must("peer", "invite", "--server", "--inviter"))
	e.exercise(first.mounts["/var/lib/chorus"]+"/home", setToken)
}
