#!/usr/bin/env bash
# Puts the tests of Redis 7.0 into .tools/redis, from the source package of Debian 12. Needs apt-get, but not root.
set -euo pipefail
target="$(cd "$(dirname "$0")/../.." && pwd)/.tools/redis"
[ -d "$target" ] && exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial "$(dirname "$target")"
# The mirror that this machine uses.
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' 'Release: bookworm' | sed -n 1p)
if [ -z "$mirror" ]; then
  echo 'apt has no source for Debian 12 (bookworm).' >&2
  exit 1
fi
echo "deb-src $mirror bookworm main" >sources.list
options=(-qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$work/lists"
  -o "Dir::Cache=$work" -o "APT::Sandbox::User=$(id -un)")
apt-get "${options[@]}" update
apt-get "${options[@]}" source --download-only redis >/dev/null
tar -xf redis_7.0.*.orig.tar.gz --wildcards --no-wildcards-match-slash '*/tests'
mv redis-7.0.* "$target"
