// Package drivers opens the object store that a URL and settings name. It is
// the only package that knows all drivers.
//
// The S3 drivers' libraries read AWS's own files, such as ~/.aws/credentials, which must be UTF-8 without a
// byte order mark. An http:// endpoint gets no tokens, so requests to an emulator of Google's store are
// anonymous. Open trims the white space around the clouds' environment variables, for the whole process.
//
// Owns: Config and Open. May not touch: objects. Goroutines: none. Errors:
// *objstore.Error, objstore.ErrInvalidURL and awschain.ErrCABundle.
package drivers
