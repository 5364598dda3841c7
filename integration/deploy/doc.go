// Package deploy tests what terraform/ and `make release` ship: the Terraform modules,
// packages, the container, the Kubernetes manifests and the monitoring files. The packages
// run under systemd in a fresh Debian. The image, the compose file, the manifests and the
// Helm chart run in chroots. The nightly tests TestEngine* also run the image, the compose files
// and the manual's recipes in podman, which `tools.sh engine` installs. TestRealKubelet runs the
// chart in real containers, in a process that cannot change the machine (see confined). TestGKE and
// TestAKS apply those examples with the real providers, against imitations of the clouds. A release's
// tests TestDocker* start a Docker engine of their own (see withDocker).
//
// The tests have the build tag deploy, so `make test` leaves them out. `make
// test-deploy` installs their tools with tools.sh, and runs those of the gate. With
// TESTFLAGS=-run=. it also runs those of make test-nightly, such as the packages' tests.
package deploy
