package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// clientsFlags say which ordered namespaces a peer serves to clients of another system.
type clientsFlags struct {
	system     string   // "etcd" or "zookeeper": the name of the flag, and the beginning of the others
	port       int      // the usual port of that system
	namespaces []string // NS=ADDR
	token      string   // path of the file with the token that clients must know
	cert, key  string   // paths of the certificate and its key
	clientCA   string   // path of the authorities whose certificates let clients in
	advertise  []string // HOST:PORT or NS=HOST:PORT, for the member list
	trusted    []string // networks whose callers need neither token nor certificate
	super      string   // path of the file with the token that is exempt from ZooKeeper's access lists

	progress time.Duration // between progress notifications; only for etcd
}

// register adds the flags to a command.
func (f *clientsFlags) register(flags *pflag.FlagSet) {
	flags.StringArrayVar(&f.namespaces, f.system, nil, "serve an ordered namespace to clients of "+f.system+", as `NS=host:port`; the default host is loopback; may be repeated")
	flags.StringSliceVar(&f.advertise, f.system+"-advertise", nil, "address at which the member list names this peer to clients of "+f.system+", as `[NS=]host[:port]`; by default one of this machine's; may be repeated")
	flags.StringVar(&f.token, f.system+"-token", "", "`file` with the token that clients of "+f.system+" send as the password of any user; callers beyond loopback need it, a certificate of --"+f.system+"-client-ca, or a trusted network")
	flags.StringVar(&f.cert, f.system+"-cert", "", "`file` with a certificate in PEM, which enables TLS for clients of "+f.system+"; it encrypts, and lets nobody in")
	flags.StringVar(&f.key, f.system+"-key", "", "`file` with the private key of --"+f.system+"-cert")
	flags.StringVar(&f.clientCA, f.system+"-client-ca", "", "`file` with the certificates, in PEM, of the authorities whose client certificates let clients of "+f.system+" in; needs --"+f.system+"-cert")
	flags.StringSliceVar(&f.trusted, f.system+"-trusted-networks", nil, "`networks`, such as 10.0.0.0/8,fd00::/8, whose clients of "+f.system+" need neither token nor certificate; may be repeated")
	if f.system == "zookeeper" {
		flags.StringVar(&f.super, "zookeeper-super-token", "", "`file` with a password, for any user, that exempts a client of zookeeper from all access lists")
	}
	if f.system == "etcd" {
		flags.DurationVar(&f.progress, "etcd-progress-interval", 10*time.Minute, "how often an idle watch of a client of etcd gets a progress notification, if it has asked for them; 100ms or more")
	}
}

// clientsServer serves one of the namespaces.
type clientsServer struct {
	system   string
	config   overlay.ClientsConfig
	listener *port.Reserved
}

// clientsServers are closed with the node. Before they serve, close closes their listeners.
type clientsServers []clientsServer

// listen reserves the addresses.
func (f *clientsFlags) listen() (servers clientsServers, err error) {
	if len(f.namespaces) == 0 {
		return nil, nil
	}
	config := overlay.ClientsConfig{TrustedNetworks: strings.Join(f.trusted, ",")}
	if _, err := port.ParseNetworks(config.TrustedNetworks); err != nil {
		return nil, cli.Usage("peer run", "--%s-trusted-networks: %v", f.system, err)
	}
	if config.ProgressInterval = f.progress; f.system == "etcd" && f.progress < 100*time.Millisecond {
		return nil, cli.Usage("peer run", "--etcd-progress-interval %v: want 100ms or more", f.progress)
	}
	if config.Token, err = readToken("--"+f.system+"-token", f.token); err != nil {
		return nil, err
	}
	if config.SuperToken, err = readToken("--zookeeper-super-token", f.super); err != nil {
		return nil, err
	}
	if f.super != "" && config.SuperToken == config.Token {
		return nil, cli.Usage("peer run", "--zookeeper-super-token is the same as --zookeeper-token, so no access list would apply to any client")
	}
	if config.TLS, err = readCertificate("--"+f.system, f.cert, f.key); err != nil {
		return nil, err
	}
	if f.clientCA != "" {
		if config.TLS == nil {
			return nil, cli.Usage("peer run", "--%s-client-ca needs TLS: give --%[1]s-cert and --%[1]s-key too", f.system)
		}
		if config.ClientCAs, err = port.LoadAuthorities(f.clientCA); err != nil {
			return nil, &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("--%s-client-ca: %v", f.system, err), Fix: "give the certificate of the authority that signs those of the clients, as a PEM file"}
		}
	}
	for _, one := range f.namespaces {
		s := clientsServer{system: f.system, config: config}
		if err = s.listen(one, f.port); err != nil {
			servers.close()
			return nil, err
		}
		servers = append(servers, s)
	}
	if err := f.addAdvertised(servers); err != nil {
		servers.close()
		return nil, err
	}
	return servers, nil
}

// addAdvertised gives each server its addresses for the member list. One without a namespace is for all servers.
func (f *clientsFlags) addAdvertised(servers clientsServers) error {
	for _, one := range f.advertise {
		at, used := strings.LastIndex(one, "="), 0
		for i := range servers {
			c := &servers[i].config
			if at >= 0 && one[:at] != c.Namespace {
				continue
			}
			if used++; c.Advertise != "" {
				c.Advertise += ","
			}
			c.Advertise += cmp.Or(one[at+1:], " ") // an empty address is an error
			if _, err := port.ParseAdvertise(c.Advertise, f.system, c.TLS != nil, servers[i].listener.Addr()); err != nil {
				return cli.Usage("peer run", "--%s-advertise: %v", f.system, err)
			}
		}
		if _, _, err := net.SplitHostPort(one[strings.LastIndex(strings.TrimSuffix(one, "/"), "/")+1:]); err == nil && at < 0 && used > 1 {
			return cli.Usage("peer run", "--%s-advertise %s: several namespaces cannot share a port; write NS=%[2]s, or leave the port out", f.system, one)
		}
		if used == 0 {
			return cli.Usage("peer run", "--%s-advertise %s: no --%[1]s serves that namespace", f.system, one)
		}
	}
	return nil
}

func (s *clientsServer) listen(flag string, expected int) (err error) {
	at := strings.LastIndex(flag, "=")
	s.config.Namespace = flag[:max(at, 0)]
	host, number, err := net.SplitHostPort(flag[at+1:])
	if err != nil || s.config.Namespace == "" {
		return &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("--%s %q: want a namespace and an address", s.system, flag), Fix: fmt.Sprintf("peer run --%s app=127.0.0.1:%d", s.system, expected)}
	}
	if host == "" {
		host = "127.0.0.1"
	}
	s.listener, err = port.Reserve(net.JoinHostPort(host, number))
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return &client.Error{Code: client.CodePortInUse, Message: fmt.Sprintf("--%s: %v", s.system, err), Fix: "take another port, or stop the other program"}
	case err != nil:
		return &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("--%s: %v", s.system, err)}
	case s.config.Token == "" && s.config.TLS == nil && s.config.TrustedNetworks == "" && !port.IsLoopback(s.listener.Addr()):
		return errors.Join(&client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("--%s %s: whoever reaches that address could change all keys", s.system, flag),
			Fix: fmt.Sprintf("peer run --%s %s --%[1]s-token FILE (clients log in with what is in it), or give --%[1]s-cert, --%[1]s-key and --%[1]s-client-ca, or --%[1]s-trusted-networks, or leave the host out", s.system, flag),
		}, s.listener.Close())
	}
	return nil
}

// start opens the ports, and starts their servers.
func (s clientsServers) start(node *overlay.Node) error {
	for _, one := range s {
		if err := openPort(one.system, one.listener); err != nil {
			return err
		}
		serve := node.ServeEtcd
		if one.system == "zookeeper" {
			serve = node.ServeZooKeeper
		}
		if _, err := serve(one.listener, one.config); err != nil {
			return err
		}
	}
	return nil
}

// note prints the addresses of the servers, and which of their namespaces are not ordered.
func (s clientsServers) note(ctx context.Context, c *cli.Console, node *overlay.Node) {
	for _, one := range s {
		c.Note("%s: clients at %s get namespace %s", one.system, one.listener.Addr(), one.config.Namespace)
	}
	for _, one := range s {
		ns := one.config.Namespace
		if has, err := node.Namespace(ctx, ns); err == nil && has.Class != client.ClassOrdered {
			c.Note("%s: namespace %s is not ordered, so calls fail until it is: peer ns set %s --class ordered", one.system, ns, ns)
		}
	}
}

func (s clientsServers) close() {
	for _, one := range s {
		one.listener.Close()
	}
}
