#!/bin/sh
# Runs when the package was removed. The home with the keys stays, also when dpkg purges the package.
set -e
# dpkg installs a package that was removed but not purged as if it were upgraded, so the service stays enabled until then.
case "$1" in purge | 0) rm -f /etc/systemd/system/multi-user.target.wants/chorus.service ;; esac
[ ! -d /run/systemd/system ] || systemctl daemon-reload
