// Package documented uses each Go name that the manual shows, so the build fails when one of them is gone. Programs
// rely on these names. To remove or change one, give the upgrade step in the changelog.
package documented

import (
	"sekali"
	"sekali/batch"
	"sekali/broker"
	"sekali/meta"
	"sekali/meta/metatest"
	"sekali/sekalitest"
)

var (
	_ = batch.AppendMarker
	_ = batch.AttrAppendTime
	_ = batch.AttrCodec
	_ = batch.AttrControl
	_ = batch.AttrHorizon
	_ = batch.AttrTransactional
	_ batch.Attrs
	_ = batch.Attrs.AppendTime
	_ = batch.Attrs.Codec
	_ = batch.Attrs.Control
	_ = batch.Attrs.Horizon
	_ = batch.Attrs.Transactional
	_ batch.Builder
	_ = (*batch.Builder).Add
	_ = batch.Builder{}.BaseTime
	_ = (*batch.Builder).Done
	_ = (*batch.Builder).Grow
	_ = (*batch.Builder).Len
	_ = (*batch.Builder).MoveTo
	_ batch.Checked
	_ = batch.Checked{}.MaxTime
	_ = batch.Code
	_ = batch.Compress
	_ batch.Cursor
	_ = (*batch.Cursor).Close
	_ = (*batch.Cursor).Next
	_ = (*batch.Cursor).Open
	_ = batch.DecodedMax
	_ = batch.ErrAppendTime
	_ = batch.ErrBaseOffset
	_ = batch.ErrCRC
	_ = batch.ErrCodec
	_ = batch.ErrControl
	_ = batch.ErrCorrupt
	_ = batch.ErrCount
	_ = batch.ErrDecode
	_ = batch.ErrDecodedSize
	_ = batch.ErrDecoderPanic
	_ = batch.ErrDelta
	_ = batch.ErrHorizon
	_ = batch.ErrMagic
	_ = batch.ErrNoMarker
	_ = batch.ErrOldMagic
	_ = batch.ErrProducer
	_ = batch.ErrSequence
	_ = batch.ErrShort
	_ = batch.ErrTooLarge
	_ = batch.ErrTrailing
	_ = batch.ErrZstdVersion
	_ batch.Fault
	_ = (*batch.Fault).Error
	_ = (*batch.Fault).Unwrap
	_ = batch.Gzip
	_ batch.Header
	_ = batch.Header{}.Key
	_ = batch.Header{}.Value
	_ = batch.HeaderLen
	_ batch.Headers
	_ = (*batch.Headers).Next
	_ = batch.LZ4
	_ batch.Limits
	_ = batch.Limits{}.AllowZstd
	_ = batch.Limits{}.BytesMax
	_ = batch.Limits{}.DecodedMax
	_ = batch.Limits{}.Deep
	_ = batch.Limits{}.RequireKey
	_ = batch.Limits{}.Stored
	_ = batch.Limits.Times
	_ batch.Marker
	_ = batch.Marker{}.Commit
	_ = batch.Marker{}.CoordEpoch
	_ = batch.Marker{}.Epoch
	_ = batch.Marker{}.PID
	_ = batch.Marker{}.Time
	_ = batch.Marker{}.Version
	_ = batch.MarkerLen
	_ = batch.Next
	_ = batch.None
	_ = batch.ParseMarker
	_ batch.Record
	_ = batch.Record{}.Attrs
	_ = batch.Record{}.Headers
	_ = batch.Record{}.Key
	_ = batch.Record{}.OffsetDelta
	_ = batch.Record{}.TimeDelta
	_ = batch.Record{}.Value
	_ batch.RecordError
	_ = batch.RecordError{}.Code
	_ = (*batch.RecordError).Error
	_ = batch.RecordError{}.Index
	_ = batch.RecordError{}.Text
	_ = batch.SeqAdd
	_ = batch.Snappy
	_ batch.View
	_ = batch.View.Attrs
	_ = batch.View.BaseOffset
	_ = batch.View.BaseTime
	_ = batch.View.CRC
	_ = batch.View.Count
	_ = batch.View.LastOffset
	_ = batch.View.LastOffsetDelta
	_ = batch.View.LeaderEpoch
	_ = batch.View.Magic
	_ = batch.View.MaxTime
	_ = batch.View.Producer
	_ = batch.View.RecordErrors
	_ = batch.View.Records
	_ = batch.View.Rewrite
	_ = batch.View.Sequence
	_ = batch.View.Stamp
	_ = batch.View.StampAppendTime
	_ = batch.View.StampMaxTime
	_ = batch.View.Time
	_ = batch.View.Times
	_ = batch.View.Validate
	_ = batch.Zstd
)

var (
	_ broker.Config
	_ = broker.Config{}.Admin
	_ = broker.Config{}.Listeners
	_ = broker.Config{}.Store
	_ = broker.Config{}.Store.Dir
	_ = broker.Config{}.Store.KeepFree
	_ = broker.Defaults
	_ broker.Listener
	_ = broker.Listener{}.Addr
	_ = broker.Open
	_ broker.Server
	_ = (*broker.Server).Addrs
	_ = (*broker.Server).Serve
	_ = (*broker.Server).Shutdown
)

var (
	_ meta.Change
	_ = meta.Change{}.Ops
	_ = meta.Change{}.Rev
	_ meta.Cond
	_ = meta.Cond{}.Key
	_ = meta.Cond{}.Rev
	_ = meta.ErrClosed
	_ = meta.ErrCompacted
	_ = meta.ErrFailed
	_ = meta.ErrInvalid
	_ = meta.ErrUnknown
	_ meta.Item
	_ = meta.Item{}.Key
	_ = meta.Item{}.Rev
	_ = meta.Item{}.Value
	_ = meta.KeyBytesMax
	_ meta.MetadataStore
	_ = meta.MetadataStore.Barrier
	_ = meta.MetadataStore.OpenSession
	_ = meta.MetadataStore.Snapshot
	_ = meta.MetadataStore.Txn
	_ = meta.MetadataStore.Watch
	_ = meta.NewState
	_ meta.Op
	_ = meta.Op{}.Key
	_ = meta.Op{}.Value
	_ = meta.OpsMax
	_ meta.Outcome
	_ = meta.Outcome{}.Applied
	_ = meta.Outcome{}.Now
	_ = meta.Outcome{}.Rev
	_ meta.Rev
	_ meta.Session
	_ = meta.Session.Close
	_ = meta.Session.Lost
	_ meta.State
	_ = (*meta.State).Get
	_ = (*meta.State).Len
	_ = (*meta.State).Range
	_ = (*meta.State).Since
	_ = (*meta.State).With
	_ = meta.ValueBytesMax
)

var (
	_ metatest.Harness
	_ = metatest.Harness{}.Close
	_ = metatest.Harness{}.Forget
	_ = metatest.Harness{}.Open
	_ = metatest.Harness{}.Reopen
	_ = metatest.Run
)

var (
	_ sekali.Appender
	_ = (*sekali.Appender).Append
	_ = (*sekali.Appender).Flush
	_ sekali.AppenderOptions
	_ = sekali.AppenderOptions{}.MaxBytes
	_ sekali.Bounds
	_ = sekali.Bounds{}.End
	_ = sekali.Bounds{}.Stable
	_ = sekali.Bounds{}.Start
	_ = sekali.Connect
	_ sekali.ConnectOptions
	_ = sekali.ConnectOptions{}.ClientID
	_ = sekali.ConnectOptions{}.Log
	_ = sekali.ConnectOptions{}.Mechanism
	_ = sekali.ConnectOptions{}.OAuth
	_ = sekali.ConnectOptions{}.Password
	_ = sekali.ConnectOptions{}.TLS
	_ = sekali.ConnectOptions{}.User
	_ sekali.DB
	_ = (*sekali.DB).Accept
	_ = (*sekali.DB).Append
	_ = (*sekali.DB).AppendAt
	_ = (*sekali.DB).Appender
	_ = (*sekali.DB).Backup
	_ = (*sekali.DB).Bounds
	_ = (*sekali.DB).Close
	_ = (*sekali.DB).Committed
	_ = (*sekali.DB).ConfigureQueue
	_ = (*sekali.DB).DeleteTopic
	_ = (*sekali.DB).DescribeQueue
	_ = (*sekali.DB).Dial
	_ = (*sekali.DB).Dismiss
	_ = (*sekali.DB).EnsureQueue
	_ = (*sekali.DB).EnsureQueueWith
	_ = (*sekali.DB).EnsureTopic
	_ = (*sekali.DB).Follow
	_ = (*sekali.DB).Letters
	_ = (*sekali.DB).NewWriter
	_ = (*sekali.DB).OtherReaders
	_ = (*sekali.DB).PauseQueue
	_ = (*sekali.DB).Postpone
	_ = (*sekali.DB).Process
	_ = (*sekali.DB).Read
	_ = (*sekali.DB).ReadTopic
	_ = (*sekali.DB).Recover
	_ = (*sekali.DB).Redrive
	_ = (*sekali.DB).RedriveCopies
	_ = (*sekali.DB).Reject
	_ = (*sekali.DB).RejectBecause
	_ = (*sekali.DB).Release
	_ = (*sekali.DB).ReleaseAfter
	_ = (*sekali.DB).Renew
	_ = (*sekali.DB).ResumeQueue
	_ = (*sekali.DB).Scan
	_ = (*sekali.DB).Take
	_ = (*sekali.DB).Topics
	_ = (*sekali.DB).Trim
	_ = (*sekali.DB).View
	_ = (*sekali.DB).Work
	_ = (*sekali.DB).Writer
	_ sekali.Delivery
	_ = sekali.Delivery{}.Count
	_ = sekali.Delivery{}.Lock
	_ = sekali.Delivery{}.Receipt
	_ = sekali.ErrClosed
	_ = sekali.ErrConflict
	_ = sekali.ErrDedupOff
	_ = sekali.ErrDenied
	_ = sekali.ErrDirectoryLost
	_ = sekali.ErrDropped
	_ = sekali.ErrFenced
	_ = sekali.ErrFull
	_ = sekali.ErrGroupActive
	_ = sekali.ErrInDoubt
	_ = sekali.ErrInUse
	_ = sekali.ErrInvalid
	_ = sekali.ErrLockLost
	_ = sekali.ErrMoved
	_ = sekali.ErrNotFound
	_ = sekali.ErrOutOfRange
	_ = sekali.ErrProtected
	_ = sekali.ErrRejected
	_ = sekali.ErrState
	_ = sekali.ErrStorage
	_ = sekali.ErrTooLarge
	_ = sekali.ErrUnknownOutcome
	_ sekali.Header
	_ = sekali.Header{}.Name
	_ = sekali.Header{}.Value
	_ sekali.Job
	_ = (*sekali.Job).Append
	_ = sekali.Job{}.Count
	_ sekali.Lent
	_ = sekali.Lent{}.At
	_ = (*sekali.Lent).Copy
	_ = sekali.Lent{}.Headers
	_ = sekali.Lent{}.ID
	_ = sekali.Lent{}.Key
	_ = sekali.Lent{}.Time
	_ = sekali.Lent{}.Value
	_ sekali.Letter
	_ = sekali.Letter{}.AssumeSameTopic
	_ = sekali.Letter{}.At
	_ = sekali.Letter{}.Count
	_ = sekali.Letter{}.Due
	_ = sekali.Letter{}.Gone
	_ = sekali.Letter{}.Key
	_ = sekali.Letter{}.Reason
	_ = sekali.Letter{}.Unproven
	_ sekali.LetterOptions
	_ = sekali.LetterOptions{}.Key
	_ = sekali.LetterOptions{}.Limit
	_ = sekali.LetterOptions{}.Reason
	_ = sekali.LetterOptions{}.WithDelayed
	_ = sekali.LetterOptions{}.WithGone
	_ = sekali.NotBefore
	_ sekali.OAuth
	_ = sekali.OAuth{}.Audience
	_ = sekali.OAuth{}.ClientID
	_ = sekali.OAuth{}.ClientSecret
	_ = sekali.OAuth{}.Scope
	_ = sekali.OAuth{}.TLS
	_ = sekali.OAuth{}.Token
	_ = sekali.OAuth{}.TokenURL
	_ = sekali.Open
	_ sekali.Options
	_ = sekali.Options{}.Log
	_ = sekali.Options{}.Settings
	_ sekali.Page
	_ = sekali.Page{}.Next
	_ = sekali.Page{}.Records
	_ sekali.Pending
	_ = (*sekali.Pending).Done
	_ = (*sekali.Pending).Wait
	_ sekali.Position
	_ = sekali.Position{}.Offset
	_ = sekali.Position{}.Partition
	_ = sekali.Position{}.Topic
	_ = sekali.Postpone
	_ sekali.ProcessOptions
	_ = sekali.ProcessOptions{}.MaxRecords
	_ = sekali.ProcessOptions{}.MaxStateBytes
	_ = sekali.ProcessOptions{}.SkipDeleted
	_ = sekali.ProcessOptions{}.State
	_ = sekali.ProcessOptions{}.Timeout
	_ sekali.QueueInfo
	_ = sekali.QueueInfo{}.Claimed
	_ = sekali.QueueInfo{}.Dead
	_ = sekali.QueueInfo{}.Delayed
	_ = sekali.QueueInfo{}.Depth
	_ = sekali.QueueInfo{}.Dropped
	_ = sekali.QueueInfo{}.Held
	_ = sekali.QueueInfo{}.Letters
	_ = sekali.QueueInfo{}.Locked
	_ = sekali.QueueInfo{}.Oldest
	_ = sekali.QueueInfo{}.Ordered
	_ = sekali.QueueInfo{}.Parked
	_ = sekali.QueueInfo{}.Paused
	_ = sekali.QueueInfo{}.Settings
	_ = sekali.QueueInfo{}.Waiting
	_ = sekali.QueueInfo{}.WaitingKeys
	_ = sekali.QueueInfo{}.Workers
	_ sekali.QueueOptions
	_ = sekali.QueueOptions{}.Ordered
	_ = sekali.QueueOptions{}.PassLetters
	_ = sekali.QueueOptions{}.Settings
	_ sekali.ReadOptions
	_ = sekali.ReadOptions{}.MaxBytes
	_ = sekali.ReadOptions{}.Uncommitted
	_ = sekali.ReadOptions{}.Wait
	_ sekali.Receipt
	_ sekali.Record
	_ = sekali.Record{}.Headers
	_ = sekali.Record{}.ID
	_ = sekali.Record{}.Key
	_ = sekali.Record{}.Partition
	_ = sekali.Record{}.Time
	_ = sekali.Record{}.Value
	_ = sekali.Reject
	_ = sekali.Restore
	_ sekali.Result
	_ = sekali.Result{}.Conflict
	_ = sekali.Result{}.Duplicate
	_ = sekali.Result{}.Err
	_ = sekali.RetryAfter
	_ sekali.ScanOptions
	_ = sekali.ScanOptions{}.Follow
	_ = sekali.ScanOptions{}.Uncommitted
	_ sekali.Stored
	_ = sekali.Stored{}.At
	_ sekali.TakeOptions
	_ = sekali.TakeOptions{}.MaxBytes
	_ = sekali.TakeOptions{}.MaxRecords
	_ = sekali.TakeOptions{}.Wait
	_ sekali.Token
	_ sekali.Topic
	_ = sekali.Topic{}.Name
	_ = sekali.Topic{}.Partitions
	_ sekali.Tx
	_ = (*sekali.Tx).Accept
	_ = (*sekali.Tx).Add
	_ = (*sekali.Tx).Advance
	_ = (*sekali.Tx).Append
	_ = (*sekali.Tx).Get
	_ = (*sekali.Tx).Prepare
	_ = (*sekali.Tx).Put
	_ sekali.View
	_ = (*sekali.View).All
	_ = (*sekali.View).Get
	_ sekali.ViewOptions
	_ = sekali.ViewOptions{}.MaxStateBytes
	_ sekali.WaitingKey
	_ = sekali.WaitingKey{}.At
	_ = sekali.WaitingKey{}.Behind
	_ = sekali.WaitingKey{}.Count
	_ = sekali.WaitingKey{}.Due
	_ = sekali.WaitingKey{}.Key
	_ = sekali.WaitingKey{}.Reason
	_ = sekali.WaitingKey{}.Stalls
	_ = sekali.WaitingKey{}.State
	_ sekali.WorkOptions
	_ = sekali.WorkOptions{}.Grace
	_ = sekali.WorkOptions{}.Jobs
	_ = sekali.WorkOptions{}.Timeout
	_ sekali.Writer
	_ = (*sekali.Writer).Transact
	_ sekali.WriterOptions
	_ = sekali.WriterOptions{}.Stored
	_ = sekali.WriterOptions{}.Timeout
)

var (
	_ sekalitest.Action
	_ sekalitest.Broker
	_ = (*sekalitest.Broker).Addrs
	_ = (*sekalitest.Broker).DB
	_ = (*sekalitest.Broker).DialContext
	_ = (*sekalitest.Broker).Inject
	_ = (*sekalitest.Broker).Kill
	_ = (*sekalitest.Broker).LoseAcks
	_ = (*sekalitest.Broker).PowerCut
	_ = (*sekalitest.Broker).Records
	_ = (*sekalitest.Broker).Restart
	_ = (*sekalitest.Broker).URL
	_ = sekalitest.Delay
	_ sekalitest.Fault
	_ = (*sekalitest.Fault).Wait
	_ = sekalitest.KillAfter
	_ = sekalitest.LoseAnswer
	_ = sekalitest.LoseRequest
	_ = sekalitest.Nodes
	_ = sekalitest.OnDisk
	_ sekalitest.Option
	_ = sekalitest.Refuse
	_ sekalitest.Rule
	_ = sekalitest.Rule{}.Do
	_ = sekalitest.Rule{}.Request
	_ = sekalitest.Rule{}.Skip
	_ = sekalitest.Rule{}.Times
	_ = sekalitest.Rule{}.Topic
	_ = sekalitest.Set
	_ = sekalitest.Start
	_ = sekalitest.Topic
)
