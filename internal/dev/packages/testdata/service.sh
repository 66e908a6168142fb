#!/bin/sh
# service.sh installs the deb of its folder on a host that systemd has booted, and uses the service there: see service_test.go.
set -eu
cd /test
exec >log 2>&1
export PEER_HOME=/var/lib/chorus
active() { [ "$(systemctl is-active chorus)" = "$1" ] || { journalctl -u chorus --no-pager | tail -20; exit 1; }; }

dpkg -i chorus.deb >/dev/null
systemctl start chorus
active inactive # there is no ring yet

# The home has a disk of its own.
install -d -m 700 /var/lib/private
mkdir /var/lib/private/chorus
mount -t tmpfs tmpfs /var/lib/private/chorus
ln -s private/chorus /var/lib/chorus
peer init --quiet
systemctl start chorus
active active
peer put greeting hello --quiet
peer submit upper.wasm --text hello # in its sandbox, within that of the service

# Programs and queries confine themselves, within the filters of the service.
printf 'PEER_RUN_ALLOW_FROM=self\nPEER_RUN_HTTP=unix\n' >/etc/chorus.env
systemctl restart chorus
[ "$(echo hello | peer submit --quiet --lines - -- echo {})" = hello ]
! echo /var/lib/chorus/ring.json | peer submit --quiet --lines - -- cat {} || { echo "a program has read the home"; exit 1; }
if command -v peer-sql >/dev/null && command -v curl >/dev/null; then
	printf '{"n": 20}\n{"n": 22}\n' >n.jsonl
	peer append numbers n.jsonl --quiet
	[ "$(curl -sS --unix-socket "$PEER_HOME/http.sock" -d 'select sum(n) from numbers' 'http://localhost/v1/sql?format=csv' | tail -n 1)" = 42 ]
fi

[ "$(systemctl show --property OOMPolicy --value chorus)" = continue ]

systemctl restart chorus
[ "$(peer get greeting)" = hello ]

kill -9 "$(systemctl show --property MainPID --value chorus)"
until [ "$(systemctl show --property NRestarts,ActiveState --value chorus | xargs)" = "1 active" ]; do sleep 0.1; done
[ "$(peer get greeting)" = hello ]

systemctl stop chorus
[ "$(systemctl show --property Result --value chorus)" = success ]
systemd-analyze security chorus --no-pager | tail -1
echo "the service works"
