#!/bin/sh
# hosts.sh DEB FOLDER SYSTEM installs a deb on two hosts, and starts the service on both as systemd would. Each host is a copy of
# the system in that folder, and what it changes lies in memory. The script needs namespaces of its own for mounts, processes and
# the network: see install_test.go.
set -eu
deb=$1 dir=$2 system=$3
ip link set lo up
mount -t tmpfs tmpfs "$dir"

# host NAME makes a host and installs the deb there.
host() {
	mkdir -p "$dir/$1/upper" "$dir/$1/work" "$dir/$1/root"
	root=$dir/$1/root
	mount -t overlay -o "lowerdir=$system,upperdir=$dir/$1/upper,workdir=$dir/$1/work" overlay "$root"
	mount -t proc proc "$root/proc"
	mount --rbind /dev "$root/dev"
	mount -t tmpfs tmpfs "$root/run" # systemd does not run there
	mount -t tmpfs tmpfs "$root/tmp"
	cp "$deb" "$root/tmp/chorus.deb"
	chroot "$root" dpkg -i /tmp/chorus.deb >"$dir/dpkg" 2>&1 || { cat "$dir/dpkg"; exit 1; }
}

# startable tells whether a condition of the unit holds.
startable() {
	for path in $(sed -n 's/^ConditionPathExists=|//p' "$root/usr/lib/systemd/system/chorus.service"); do
		[ ! -e "$root$path" ] || return 0
	done
	return 1
}

# service starts the service, without the filters of system calls, and waits until it is ready.
service() {
	startable
	: >"$dir/log"
	mkdir -p "$root/var/lib/chorus"
	chmod 700 "$root/var/lib/chorus"
	chown -R 61000:61000 "$root/var/lib/chorus"
	[ ! -e "$root/etc/chorus.env" ] || set -- $(cat "$root/etc/chorus.env")
	chroot "$root" setpriv --reuid 61000 --regid 61000 --clear-groups --no-new-privs --bounding-set=-all --inh-caps=-all \
		env -i "$@" $(sed -n 's/^ExecStart=//p' "$root/usr/lib/systemd/system/chorus.service") 2>"$dir/log" &
	until grep -q ^ready: "$dir/log"; do
		kill -0 $! 2>/dev/null || { cat "$dir/log"; exit 1; }
		sleep 0.1
	done
}

now() { date +%s%3N; }

began=$(now)
host one
if [ -e "$root/usr/bin/peer-sql" ]; then
	printf 'n\n20\n22\n' >"$root/tmp/n.csv"
	[ "$(chroot "$root" peer sql --quiet -o csv "select sum(n) from '/tmp/n.csv'" | tail -n 1)" = 42 ]
	echo "from the deb to an answer of peer sql: $(($(now) - began)) ms"
else
	dpkg-deb -c "$deb" | grep 'peer-sql\.txt' >/dev/null || { echo "the deb has no peer-sql, and does not say how to get it"; exit 1; }
fi
! startable || { echo "the service would start without a ring and without a token"; exit 1; }
chroot "$root" peer init --quiet --home /var/lib/chorus >/dev/null
service
chroot "$root" peer status --home /var/lib/chorus >/dev/null
echo "from the deb to a healthy ring of one: $(($(now) - began)) ms"
chroot "$root" peer put greeting hello --quiet --home /var/lib/chorus
token=$(chroot "$root" peer invite --server --inviter --quiet --home /var/lib/chorus)
dpkg-deb -c "$deb" | grep 'man1/peer-run\.1\.gz' >/dev/null || { echo "the deb has no manual"; exit 1; }

status=0
chroot "$root" peer run --home /var/lib/chorus 2>"$dir/second" || status=$?
[ $status = 7 ] && grep -q home-locked "$dir/second" || { cat "$dir/second"; echo "a second peer in the home ended with $status"; exit 1; }

host readme
cp testdata/readme.sh "$root/tmp"
dpkg-deb --fsys-tarfile "$deb" | tar -xO ./usr/share/doc/chorus/README.md >"$root/tmp/README.md" # a system may install no manuals
chroot "$root" bash /tmp/readme.sh /tmp/README.md

began=$(now)
host two
printf 'PEER_RUN_JOIN=%s\nPEER_RUN_LISTEN=/ip4/127.0.0.1/tcp/4748\n' "$token" >"$root/etc/chorus.env"
service
[ "$(chroot "$root" peer get greeting --home /var/lib/chorus)" = hello ]
echo "a second host with a token: $(($(now) - began)) ms"

chroot "$root" dpkg --purge chorus >/dev/null
[ -e "$root/var/lib/chorus/ring.json" ] || { echo "dpkg --purge took the keys"; exit 1; }
