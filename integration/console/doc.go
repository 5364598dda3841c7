// Package console tests the console in headless Chromium, against the real binary.
//
// All tests share one browser and three clusters, so each test uses names of its own. A
// script error, a violation of the content security policy, a dialog, or an element made
// from a user's text fails the test. With CONSOLE_SCREENSHOTS=DIR, the tests also write
// pictures of each page there: at three widths, light and dark.
package console
