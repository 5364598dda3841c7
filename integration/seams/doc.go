// Package seams checks a recovery where it meets the other features.
//
// A seed builds two equal clusters on a fake clock. One is destroyed and recovered from
// its store. The other, the twin, is never lost. Both get the same requests before and
// afterwards, and Kafka's APIs must show the same on both. Where the fields of a plan
// name a difference, the twin is given that difference too, so the comparison stays exact.
//
// seams_test.go has the course of a seed, and features_test.go the table of features.
package seams
