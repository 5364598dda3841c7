#!/usr/bin/env bash
# Installs the tools of the deployment tests into ~/.cache/strandline/deploy, once per
# machine. What cannot be fetched is named and left out: the tests that need it skip,
# or fail where every tool is required.
#
#   tools.sh [NAME...]   only these sets; all by default
set -euo pipefail

say() { echo "tools: $*"; }
cache="${XDG_CACHE_HOME:-$HOME/.cache}/strandline/deploy"
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
wanted=" $* "
left_out=()

# once NAME PINS FUNCTION: calls FUNCTION with the pins in an empty folder, unless that
# folder was filled with the same pins before. The tests find programs in its bin and
# env/bin.
once() {
  local dir="$cache/$1"
  [[ $wanted == "  " || $wanted == *" $1 "* ]] || return 0
  [ "$(cat "$dir/.complete" 2>/dev/null)" != "$2" ] || return 0
  say "fetching $1: $2"
  rm -rf "$dir"
  mkdir -p "$dir"
  if (cd "$dir" && $3 $2); then
    echo "$2" >"$dir/.complete"
  else
    left_out+=("$1")
  fi
}

conda() {
  command -v micromamba >/dev/null || { say "install micromamba, or put these on the PATH: $*"; return 1; }
  micromamba create -y -q -p "$PWD/env" --override-channels -c conda-forge "$@"
}

# Terraform
once terraform "opentofu=1.11.5 tflint=0.62.1 shellcheck=0.11.0 minio-client=2025.08.13.08.35.41" conda
venv() { "$here/../venv.sh" --no-compile "$@"; }
once aws-cli awscli==1.46.3 venv
# Only the nightly and the long tests ask for these.
if [ $# -gt 0 ]; then
  once cloud-providers "terraform-provider-google=7.33.0 terraform-provider-azurerm=4.74.0 terraform-provider-helm=3.1.2 terraform-provider-time=0.14.0" conda
  once aws-provider terraform-provider-aws=6.46.0 conda
  once moto "moto[server]==5.2.5" venv
  once helm3 kubernetes-helm=3.19.0 conda
fi

# Packages, container and Kubernetes
# apt_sources FOLDER: the files with the distribution's own sources. Ubuntu keeps a
# sources.list with only comments.
apt_sources() { grep -lsE '^(deb[[:space:]]|Types:)' "$1"/sources.list "$1"/sources.list.d/{debian,ubuntu}.sources || true; }
# debian_root PACKAGES: a minimal Debian or Ubuntu in ./root, from this machine's apt sources.
debian_root() {
  [ "$(id -u)" = 0 ] || { say "the tests of the packages need root"; return 1; }
  command -v mmdebstrap >/dev/null || { apt-get update -qq && apt-get install -qqy --no-install-recommends mmdebstrap; } || return 1
  apt-config dump | sed -nE '/^Acquire::(http|Check-)/p' >apt.conf
  unshare --mount mmdebstrap --quiet --variant=essential --include="$1" --dpkgopt=force-unsafe-io \
    --aptopt=apt.conf "$(. /etc/os-release && echo "$VERSION_CODENAME")" root \
    $(apt_sources /etc/apt)
}
# The Makefile reads this line, and the release workflow installs this set.
goreleaser_version=2.11.2
once release "goreleaser=$goreleaser_version docker-compose=5.5.1" conda
once workflows actionlint=1.7.12 conda
once kubernetes "kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16" conda
once helm kubernetes-helm=4.2.0 conda
once debian "systemd,systemd-container,dbus,passwd,rpm" debian_root

# Only the nightly tests ask for a container engine.
apt_packages() {
  ! dpkg -s "$@" >/dev/null 2>&1 || return 0
  [ "$(id -u)" = 0 ] || { say "installing $* needs root"; return 1; }
  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qqy --no-install-recommends "$@"
}
if [[ $wanted == *" engine "* ]]; then
  # Docker's containerd.io has its own runc, and apt would remove it for Debian's.
  command -v runc >/dev/null || apt_packages runc || left_out+=(runc)
  apt_packages podman netavark aardvark-dns iptables iproute2 || left_out+=(podman)
fi

# unpacked PACKAGES: the programs of Debian's packages in ./bin. Installed, containerd would
# start a service or replace Docker's. The distribution's release fixes their versions.
unpacked() {
  apt-get download -qq "$@" 2>/dev/null || { apt-get update -qq && apt-get download -qq "$@"; } || return 1
  for package in *.deb; do dpkg-deb -x "$package" files || return 1; done
  rm ./*.deb
  mkdir bin
  find files -path '*bin/*' -type f -exec mv -t bin {} +
}
# Only the nightly tests ask for a real kubelet's tools, and only the release's for qemu.
if [[ $wanted == *" kubelet "* ]]; then
  apt_packages nftables iproute2 || left_out+=(nftables)
  once kubelet "cni-plugins=1.3.0 coredns=1.8.4" conda
fi
# jars GROUP ARTIFACT VERSION: a Java library, with all that it needs.
jars() {
  echo "<project><modelVersion>4.0.0</modelVersion><groupId>strandline</groupId><artifactId>jars</artifactId><version>1</version>" \
    "<dependencies><dependency><groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version></dependency></dependencies></project>" >pom.xml
  mvn -B -q dependency:copy-dependencies -DoutputDirectory=.
}
# go_module PACKAGE@VERSION...: a module that requires these packages, and its own module cache in ./cache.
go_module() { go mod init modules && GOMODCACHE=$PWD/cache go get -modcacherw "$@"; }
# Only the release's tests ask for Docker and Testcontainers.
if [[ $wanted == *" testcontainers "* ]]; then
  wanted+="testcontainers-java testcontainers-python testcontainers-go "
  once testcontainers-java "org.testcontainers testcontainers-kafka 2.0.5" jars
  # The Kafka module imports packaging, but does not declare it.
  once testcontainers-python "testcontainers==4.15.0 packaging==25.0" venv
  once testcontainers-go github.com/testcontainers/testcontainers-go/modules/kafka@v0.44.0 go_module
fi
if [[ $wanted == *" dockerd "* ]]; then
  apt_packages iptables iproute2 || left_out+=(iptables)
  once dockerd docker.io unpacked
  once docker "docker-cli=29.5.2 docker-buildx=0.34.1" conda
  # Compose 5 builds only with a buildx that reports its version, and conda-forge's reports 0.0.0.
  # This Compose has its own builder. Its name keeps the other tests from finding it.
  compose2() { conda "$@" && mkdir bin && cp -L env/bin/docker-compose bin/docker-compose-2 && rm -r env; }
  wanted+="compose2 "
  once compose2 docker-compose=2.33.0 compose2
fi
if [ $# -gt 0 ]; then
  once containerd "containerd runc" unpacked
  once busybox busybox-static unpacked
  once qemu qemu-execve-aarch64=10.2.2 conda
fi

if [ ${#left_out[@]} -gt 0 ]; then
  say "left out: ${left_out[*]}"
else
  say "all there for the deployment tests"
fi
