# Installs or upgrades one broker, and restarts it. main.tf puts the inputs above this line.
# It removes each line's indentation, so no text here may span lines.
# shellcheck shell=bash disable=SC2154
set -euo pipefail
umask 022
PATH=$PATH:/usr/sbin:/sbin
data=/var/lib/strandline
credentials=/etc/strandline/environment
security=/etc/strandline/security
security_files=(node.pem ca.pem users.properties)
config=/etc/strandline/server.properties
# This outlives the machine. It holds the certificate of the data's authority, or is empty without logins.
trusted=$data/ca.pem

say() { echo "strandline-install: $*" >&2; }
fail() { say "$*"; exit 1; }

# retry SECONDS PAUSE COMMAND...
retry() {
  local end=$((SECONDS + $1)) pause=$2
  shift 2
  until "$@"; do
    ((SECONDS < end)) || return 1
    sleep "$pause"
  done
}

# put FILE MODE GROUP replaces a file with standard input, in one step.
put() {
  mkdir -p "${1%/*}"
  rm -f "$1.new"
  cat >"$1.new"
  chgrp "$3" "$1.new"
  chmod "$2" "$1.new"
  sync "$1.new"
  mv -f "$1.new" "$1"
}

fetch_binary() {
  local get=(curl -fsSLg --connect-timeout 10 --max-time 600 -o "$binary" "$binary_url") sum
  [[ $binary_url != s3://* ]] || get=(aws s3 cp --only-show-errors --region "$region" "$binary_url" "$binary")
  command -v "${get[0]}" >/dev/null || fail "install ${get[0]}, which downloads the binary"
  if [[ $binary_url == file://* ]]; then
    "${get[@]}" || fail "copy the binary to ${binary_url#file://} first"
  else # a new role or route can take minutes to work
    retry 600 10 "${get[@]}" || fail "cannot download ${binary_url%%\?*}: check binary.url and the route to it"
  fi
  sum=$(sha256sum <"$binary")
  [[ ${sum%% *} == "$binary_sha256" ]] || fail "checksum mismatch: the download has ${sum%% *}, but binary.sha256 is $binary_sha256"
  chmod 755 "$binary"
}

has_data() { [[ -d $data/metadata || -d $data/logs ]]; }

# Prints how the data has run: secure, insecure, or unknown for a disk of release 0.15 on a new machine.
earlier_security() {
  if grep -qs '^listener.security.protocol.map=.*CLIENT:SASL_SSL' $config; then
    echo secure
  elif grep -qs '^listeners=' $config; then
    echo insecure
  elif [[ -s $trusted ]]; then
    echo secure
  elif [[ -e $trusted ]]; then
    echo insecure
  else
    echo unknown
  fi
}

check_security() {
  local wanted=insecure help="see convert_to in docs/terraform.md"
  [[ -z $security_port ]] || wanted=secure
  has_data || return 0
  if [[ $convert_to == "$wanted" && $earlier != "$wanted" ]]; then
    [[ -d /run/systemd/system ]] && systemctl is-active -q strandline.service || return 0
    fail "stop all brokers before you convert the cluster"
  fi
  case $earlier-$wanted in
  insecure-secure) fail "this broker has run without logins: set insecure = true (own-machines: secure = false), or $help" ;;
  secure-insecure) fail "this broker has run with logins: remove insecure = true (own-machines: secure = true), or $help" ;;
  unknown-secure) [[ -z $shared_url ]] || fail "this disk has older data: set its security_url or insecure = true, or $help" ;;
  esac
}

# With --trust, a broker makes no keys, and takes only those that its data has run with.
agree_on_keys() {
  local nodes flags=(--region "$region")
  read -ra nodes <<<"$shared_nodes"
  if has_data && [[ $earlier == secure ]]; then flags+=(--trust "$trusted"); fi
  "$binary" security agree "$shared_url" "$work" "${flags[@]}" "${nodes[@]/#/--node=}" ||
    fail "cannot get the keys: correct the cause above. A binary of release 0.15 needs security_url"
}

fetch_security() {
  local name
  [[ -z $shared_url ]] || { agree_on_keys; return; }
  for name in "${security_files[@]}"; do
    if [[ -n $security_url ]]; then
      command -v aws >/dev/null || fail "install aws, which downloads the files of security.url"
      retry 600 10 aws s3 cp --only-show-errors --region "$region" "$security_url/$name" "$work/$name" ||
        fail "cannot download $security_url/$name: upload this node's folder of strandline security init"
    else
      cp "$security/$name" "$work" || fail "copy this node's folder of strandline security init to $security first"
    fi
  done
}

install_security() {
  local name
  install -d -m 750 -g strandline $security
  for name in "${security_files[@]}"; do
    put "$security/$name" 640 strandline <"$work/$name"
  done
  # Commands on this machine show the node's certificate.
  printf '%s\n' "bootstrap.servers=localhost:$security_port" security.protocol=SSL \
    "ssl.keystore.location=$security/node.pem" "ssl.truststore.location=$security/ca.pem" |
    put /etc/strandline/client.properties 644 root
}

# A new encrypted volume may read as random bytes, so blank means: no signature.
format_if_blank() {
  local status=0
  blkid -p "$data_device" >/dev/null || status=$?
  ((status == 2)) || return 0
  # blkid also exits with 2 if it cannot read the disk, or if the first block is damaged.
  head -c 1M "$data_device" >/dev/null || fail "cannot read $data_device: check the disk"
  if dumpe2fs -h -o superblock=32768 -o blocksize=4096 "$data_device" &>/dev/null; then
    fail "$data_device holds a damaged file system: repair it with e2fsck, or use a blank disk"
  fi
  say "formatting $data_device"
  mkfs.ext4 -q -b 4096 -m 0 -L strandline "$data_device"
}

# A cloud attaches the volume after the machine has started.
await_device() {
  say "waiting for $data_device"
  if [[ $data_device == */nvme-Amazon_Elastic_Block_Store_* ]]; then
    # EC2 runs this script only once, and the apply that attaches the volume may come days later.
    until retry 300 1 test -b "$data_device"; do
      say "the volume is not attached yet: Terraform attaches it once all brokers have an instance." \
        "If the apply has failed, as at the quota of vCPUs, correct that and apply again"
    done
  else
    retry 3600 1 test -b "$data_device" || fail "$data_device did not appear: attach it and run this script again"
  fi
}

mount_data() {
  local type uuid
  await_device
  if mountpoint -q $data; then
    [[ $(mountpoint -d $data) == "$(mountpoint -x "$data_device")" ]] || fail "another disk is mounted at $data: correct data_device"
  else
    [[ -z $(ls -A $data) ]] || fail "$data has files that the mount would hide: move them to $data_device first"
    format_if_blank
  fi
  type=$(blkid -p -o value -s TYPE "$data_device") || true
  [[ $type == ext4 || $type == xfs ]] || fail "$data_device holds ${type:-partitions or unknown data}, not ext4 or xfs: use a blank disk"
  if ! mountpoint -q $data; then
    mount -t "$type" -o noatime "$data_device" $data
    if [[ -n $(ls -A -I lost+found -I logs -I cache -I 'ca.pem*' $data) && ! -d $data/metadata ]]; then
      umount $data
      fail "$data_device holds files that are not a broker's: use a blank disk"
    fi
  fi
  uuid=$(blkid -p -o value -s UUID "$data_device")
  touch /etc/fstab
  {
    awk -v data=$data '$2 != data' /etc/fstab
    echo "UUID=$uuid $data $type noatime,nofail 0 2"
  } | put /etc/fstab 644 root
  [[ $type != ext4 ]] || resize2fs "$data_device" || say "the file system keeps its size"
  [[ $type != xfs ]] || xfs_growfs $data || say "the file system keeps its size"
}

check_node_id() {
  local own
  own=$(grep -s '^node.id=' $data/metadata/meta.properties) || return 0
  grep -qxF "$own" <<<"$properties" || fail "this machine has the data of $own: run that node's script"
}

# A node of a new cluster waits for the others, so only an exit counts as a failure.
start() {
  if systemctl restart strandline.service; then
    [[ -d /run/systemd/system ]] || return 0 # an image is being built
    sleep 5
    systemctl is-active -q strandline.service && return
  fi
  journalctl -t strandline -n 10 -o cat >&2
  fail "the broker has exited: correct the cause above, and run the script again"
}

main() {
  ((EUID == 0)) || fail "run this script as root"
  [[ $needs_credentials == false || -s $credentials ]] ||
    fail "write the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=... to $credentials first"
  work=$(mktemp -d /usr/lib/strandline-install.XXXXXX) # /tmp may be noexec
  trap 'rm -rf "$work"' EXIT

  # A bad binary or an invalid setting leaves a running broker as it is.
  binary=/usr/bin/strandline
  if [[ -n $binary_url ]]; then
    binary=$work/strandline
    fetch_binary
  fi
  "$binary" version || fail "the binary does not run: use the build for Linux on $(uname -m)"
  printf %s "$properties" >"$work/server.properties"
  report=$("$binary" server --config "$work/server.properties" --check-config 2>&1 >/dev/null) ||
    fail "correct the settings: $report"
  grep -v -e '^$' -e "open $security/" <<<"$report" >&2 || true # the keys come later

  mkdir -p $data
  [[ -z $data_device ]] || mount_data
  check_node_id
  earlier=$(earlier_security)
  check_security
  [[ -z $security_port ]] || fetch_security
  getent group strandline >/dev/null || groupadd --system strandline
  id strandline &>/dev/null || useradd --system -g strandline -d $data -s /usr/sbin/nologin strandline
  # The user may have had another number on the disk's previous machine.
  find $data -ignore_readdir_race -name lost+found -prune -o ! -user strandline -exec chown -h strandline: {} +
  chmod 750 $data

  [[ ! -e $credentials ]] || chmod 600 $credentials
  [[ -z $security_port ]] || install_security
  [[ -z $binary_url ]] || put /usr/bin/strandline 755 root <"$binary"
  { [[ -z $security_port ]] || cat "$work/ca.pem"; } | put $trusted 644 strandline
  put $config 640 strandline <"$work/server.properties"
  printf %s "$unit" | put /etc/systemd/system/strandline.service 644 root
  # Without its disk, the broker would start empty on the root file system.
  printf '%s\n' '[Unit]' ${data_device:+"AssertPathIsMountPoint=$data"} |
    put /etc/systemd/system/strandline.service.d/disk.conf 644 root

  systemctl daemon-reload
  systemctl enable strandline.service
  start
  say "installed; sudo journalctl -u strandline shows the broker's log"
}

# With `ssh HOST bash`, standard input is the script itself.
main </dev/null
