# Puts the programs that the tests need on the PATH. If it cannot get one, it says how to, and exits before it installs any.

has() { command -v "$1" >/dev/null; }
cache=${XDG_CACHE_HOME:-$HOME/.cache}
PATH=$PATH:/usr/sbin:/sbin
lacks=()

# PROGRAM:PACKAGES of Debian 12.
debian=(redis-server:redis-server redis-benchmark:redis-tools promtool:prometheus etcd:etcd-server etcdctl:etcd-client
  openssl:openssl haproxy:haproxy nginx:nginx webdis:webdis tclsh:tcl "${CHROMIUM:-/usr/bin/chromium}:chromium fonts-dejavu-core"
  systemd-analyze:systemd sqlite3:sqlite3 strace:strace script:bsdutils curl:curl)
as_root=(sudo -n)
if [ "$(id -u)" = 0 ]; then
  as_root=()
  # For the tests that mount file systems or make namespaces. Other users skip them.
  debian+=(nft:nftables ip:iproute2 mkfs.btrfs:btrfs-progs mkfs.ext4:e2fsprogs)
fi
packages=
for each in "${debian[@]}"; do has "${each%:*}" || packages+=" ${each##*:}"; done
/usr/bin/python3 -c 'import redis' 2>/dev/null || packages+=" python3-redis"
/usr/bin/python3 -c 'import requests' 2>/dev/null || packages+=" python3-requests"
ruby -e 'require "redis"' 2>/dev/null || packages+=" ruby ruby-redis"
php -r 'require "Predis/Autoloader.php"; new Redis();' &>/dev/null || packages+=" php-cli php-redis php-predis"
if [ -n "$packages" ] && ! "${as_root[@]}" apt-get --version &>/dev/null; then
  lacks+=("packages of Debian 12. As root, run: apt-get install$packages")
fi

# DIRECTORY:PROGRAMS:PACKAGES of conda-forge. Valkey's directory has a redis-server too, so these come last on the PATH.
conda=()
for each in 'object-stores:minio rclone:minio-server rclone' valkey:valkey-server:valkey-server=9.1 actionlint:actionlint:actionlint \
  "redis-7.2:$cache/caskade-redis-7.2/bin/redis-server:redis-server=7.2.11" \
  "redis-8:$cache/caskade-redis-8/bin/redis-server:redis-server=8.8.0" \
  runtimes:deno:deno=2.8.0; do
  IFS=: read -r name programs specs <<<"$each"
  PATH=$PATH:$cache/caskade-$name/bin
  for program in $programs; do
    has "$program" && continue
    has micromamba || lacks+=("$programs. Install micromamba, or get from conda-forge: $specs")
    conda+=("$name:$specs")
    break
  done
done

test/redis-units/fetch.sh || lacks+=("the tests of Redis. Copy the folder tests of the source of Redis 7.0.15 to .tools/redis/tests")

if [ ${#lacks[@]} -gt 0 ]; then
  printf '.ci/run lacks %s\n' "${lacks[@]}" >&2
  echo '"npm test -- --ci" runs without them, and skips their tests.' >&2
  exit 1
fi

if [ -n "$packages" ]; then
  "${as_root[@]}" apt-get update -qq
  "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $packages >/dev/null
  # Debian starts webdis on port 7379, which is the default Redis port of a node.
  case "$packages " in *' webdis '*) "${as_root[@]}" systemctl disable --now webdis &>/dev/null || true ;; esac
fi
for each in "${conda[@]}"; do
  rm -rf "$cache/caskade-${each%:*}"
  micromamba create --yes --quiet --prefix "$cache/caskade-${each%:*}" --override-channels --channel conda-forge ${each#*:}
done
