#!/bin/sh
# Runs before the package is removed. dpkg passes "remove", rpm 0; anything else is an upgrade.
set -e
case "$1" in remove | 0) ;; *) exit 0 ;; esac
[ ! -d /run/systemd/system ] || systemctl stop chorus.service
