// Package crashes tests what one broker keeps through a kill, a power loss, a disk
// error or a damaged file.
//
// The kill_*_test.go files send SIGKILL under load, at named steps and at random.
// The power_*_test.go files run the broker on a disk in memory and drop what was
// not synced.
package crashes
