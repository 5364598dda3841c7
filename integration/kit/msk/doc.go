// Package msk imitates Amazon MSK's IAM login and AWS's STS on loopback. It checks every signature
// with its own code, so it shares no mistake with the libraries that sign. All keys are made up.
package msk
