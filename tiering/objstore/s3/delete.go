package s3

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/s3proto"
)

func (s *Store) deleteOne(ctx context.Context, key string) error {
	_, err := s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.Config.Bucket, Key: &key})
	return httpstore.IgnoreNotFound(s.wrapError(ctx, objstore.VerbDelete, key, err))
}

func (s *Store) deleteMany(ctx context.Context, keys []string, sum s3proto.Checksum) error {
	ids := make([]types.ObjectIdentifier, len(keys))
	for i := range keys {
		ids[i] = types.ObjectIdentifier{Key: &keys[i]}
	}
	out, err := s.client.DeleteObjects(ctx, &s3.DeleteObjectsInput{
		Bucket:            &s.Config.Bucket,
		Delete:            &types.Delete{Objects: ids, Quiet: aws.Bool(true)},
		ChecksumAlgorithm: types.ChecksumAlgorithm(sum.Algorithm()),
	}, func(o *s3.Options) {
		if sum == s3proto.ChecksumMD5 {
			o.APIOptions = append(o.APIOptions, onlyContentMD5)
		}
	})
	if err != nil {
		return s.wrapError(ctx, objstore.VerbDelete, "", err)
	}
	failed := make(map[string]error, len(out.Errors))
	for _, e := range out.Errors {
		key, code := aws.ToString(e.Key), aws.ToString(e.Code)
		if code == "NoSuchKey" {
			continue
		}
		failed[key] = s.wrapError(ctx, objstore.VerbDelete, key,
			&smithy.GenericAPIError{Code: code, Message: aws.ToString(e.Message)})
		if !slices.Contains(keys, key) {
			return failed[key] // the error may belong to any of the keys
		}
	}
	var outcome objstore.DeleteError
	for _, key := range keys {
		outcome.Record(failed[key], key)
	}
	return outcome.OrNil()
}

// onlyContentMD5 makes DeleteObjects send Content-MD5 instead of the CRC32 header that the SDK always adds.
func onlyContentMD5(stack *middleware.Stack) error {
	if _, err := stack.Initialize.Remove("AWSChecksum:SetupInputContext"); err != nil {
		return err
	}
	if _, err := stack.Finalize.Remove("AWSChecksum:ComputeInputPayloadChecksum"); err != nil {
		return err
	}
	return smithyhttp.AddContentChecksumMiddleware(stack)
}
