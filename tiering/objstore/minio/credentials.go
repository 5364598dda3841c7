package minio

import (
	"cmp"
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"strandline/tiering/objstore/awschain"
	"strandline/tiering/objstore/s3proto"
)

// credentialsOf returns the configured keys, or else the AWS default chain.
func credentialsOf(ctx context.Context, session *s3proto.Session) (*credentials.Credentials, error) {
	if c := session.Config; c.AccessKeyID != "" {
		return credentials.NewStaticV4(c.AccessKeyID, c.SecretAccessKey, c.SessionToken), nil
	}
	// This driver needs no region, but the SDK needs one to assume a role.
	cfg, err := awschain.Load(ctx, session, awsconfig.WithDefaultRegion("us-east-1"))
	if err != nil {
		return nil, err
	}
	return credentials.New(sdkProvider{cfg.Credentials}), nil
}

// sdkProvider is a credentials.Provider that asks the AWS SDK.
type sdkProvider struct{ chain aws.CredentialsProvider }

// Retrieve implements credentials.Provider.
func (p sdkProvider) Retrieve() (credentials.Value, error) {
	return p.RetrieveWithCredContext(&credentials.CredContext{})
}

// RetrieveWithCredContext implements credentials.Provider.
func (p sdkProvider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := p.chain.Retrieve(cmp.Or(cc.Context, context.Background()))
	return credentials.Value{
		AccessKeyID:     keys.AccessKeyID,
		SecretAccessKey: keys.SecretAccessKey,
		SessionToken:    keys.SessionToken,
		SignerType:      credentials.SignatureV4,
	}, err
}

// IsExpired implements credentials.Provider. Each request asks the chain, which keeps and renews the keys.
func (sdkProvider) IsExpired() bool { return true }
