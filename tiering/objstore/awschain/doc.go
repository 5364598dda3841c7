// Package awschain gives both drivers for S3 the AWS SDK's default chain of credentials.
//
// Owns: the renewal of those credentials. Files: AWS_CA_BUNDLE. The SDK reads its own settings and keys.
//
// Goroutines: those of net/http, and one that renews credentials.
//
// Errors: ErrCABundle or *objstore.Error from Load, and httpstore.CredentialsError from the credentials.
package awschain
