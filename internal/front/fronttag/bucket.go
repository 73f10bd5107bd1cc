package fronttag

// sekali's own clients take KAFKA_STORAGE_ERROR for damage, and give up. Where they should wait for the bucket, a Fetch
// gets these retriable codes instead, if it or its connection's ApiVersions has the Mark.
const (
	Downloading int16 = 7 // REQUEST_TIMED_OUT: the download goes on
	BucketDown  int16 = 9 // REPLICA_NOT_AVAILABLE: it has failed, and the next Fetch starts another
)
