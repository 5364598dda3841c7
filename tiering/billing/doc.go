// Package billing estimates what the object store and the traffic between zones cost a month.
//
// A [Meter] counts one broker's HTTP requests as S3 bills them. It sits below the
// drivers, so it sees each retry, each part of an upload and each page of a listing.
// A 5xx answer is not billed. The projection leaves out the requests of the broker's start.
// [NewEstimate] is pure: it sums the brokers' readings and applies a price table.
//
// A [ZoneMeter] projects the counts of broker/bucket/traffic in the same way. [NewZoneEstimate] is
// pure too, and also says what write.path=bucket would save for each ordinary topic.
//
// The package starts no goroutine and stores nothing, so a restart begins a new count.
//
// The estimate includes the requests for bundles, but not their storage. The saving assumes batches of 16 KiB
// at a steady rate, spread evenly over the topic's brokers. It is cautious, because it assumes that all those
// brokers read each bundle. No saving is given while a broker is missing.
package billing
