package mskiam

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/stretchr/testify/require"
)

func TestOnlyTheKeysOfAnInstanceOutlastAnOutageOfTheirIssuer(t *testing.T) {
	for source, outlast := range map[string]bool{ec2rolecreds.ProviderName: true, stscreds.ProviderName: false} {
		synctest.Test(t, func(t *testing.T) {
			issued, outage := "first", error(nil)
			cache := options{}.cachedCredentials(func(context.Context) (aws.Credentials, error) {
				keys := aws.Credentials{AccessKeyID: issued, SecretAccessKey: "s", Source: source, CanExpire: true}
				keys.Expires = time.Now().Add(time.Hour)
				return keys, outage
			})
			_, err := cache.Retrieve(t.Context())
			require.NoError(t, err)

			issued, outage = "second", errors.New("503")
			time.Sleep(80 * time.Minute)
			keys, err := cache.Retrieve(t.Context())
			require.Equal(t, outlast, err == nil && keys.AccessKeyID == "first")

			outage = nil
			time.Sleep(rereadEvery + time.Second)
			keys, err = cache.Retrieve(t.Context())
			require.NoError(t, err)
			require.Equal(t, "second", keys.AccessKeyID)
		})
	}
}
