#!/bin/sh
# Runs when the package was installed or upgraded. dpkg passes "configure" and the earlier version, rpm how many versions there are.
set -e
command -v systemctl >/dev/null || exit 0
[ ! -d /run/systemd/system ] || systemctl daemon-reload
case "$1 $2" in
"configure " | "1 ")
	if [ -e /var/lib/chorus/ring.json ]; then # perhaps a service of one's own runs a peer in it
		echo "chorus: there is a home in /var/lib/chorus. If no other service runs a peer in it: systemctl enable --now chorus"
	else
		systemctl enable chorus.service || echo "chorus: the service is not enabled"
	fi
	;;
*)
	# A running peer goes on with the earlier release: if all peers were restarted at once, the ring would stand still.
	if [ -d /run/systemd/system ] && systemctl is-active --quiet chorus.service; then
		echo "chorus: the peer runs the earlier release until: peer wait --home /var/lib/chorus && systemctl restart chorus"
	fi
	;;
esac
