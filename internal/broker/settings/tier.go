package settings

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/tier/tiering"
)

// Tier is the settings of tiered storage.
type Tier = tiering.Settings

// Tier returns the settings of tiered storage.
func (c *Config) Tier() Tier {
	t := c.tier
	t.CAFile = c.Path(t.CAFile)
	t.CredentialsFile = c.Path(t.CredentialsFile)
	t.TokenFile = c.Path(t.TokenFile)
	return t
}

func tierSettings() []Setting {
	return append(bucketSettings(),
		boolean("remote.log.storage.system.enable", "Lets topics move old segments to a bucket (remote.storage.enable).",
			func(c *Config) *bool { return &c.tier.Enabled }),
		withDefault(integer("sekali.tier.cache.bytes", "The memory for chunks and indexes that were read from the bucket.",
			1<<20, 1<<50, func(c *Config) *int64 { return &c.tier.CacheBytes }), 256<<20),
		withDefault(integer("sekali.tier.backup.interval.ms",
			"Once any topic is tiered, the broker writes a backup into the bucket at this interval. -1 means "+
				"never.",
			-1, LongestMs, func(c *Config) *int64 { return &c.tier.BackupIntervalMs }), time.Hour.Milliseconds()),
		withDefault(duration("sekali.tier.delete.delay.ms",
			"How long objects stay in the bucket once nothing needs them. Garbage collection runs four times "+
				"in that period.",
			1, func(c *Config) *time.Duration { return &c.tier.DeleteDelay }), 24*time.Hour),
		scrubRateSetting(),
		withDefault(duration("remote.log.manager.task.interval.ms",
			"How often a leader looks for segments to upload and to expire.",
			1, func(c *Config) *time.Duration { return &c.tier.Interval }), 30*time.Second),
		dynamic(copiersSetting()),
		dynamic(withDefault(integer("remote.log.reader.threads",
			"How many downloads run at a time. A change holds from the next start.",
			1, math.MaxInt32, func(c *Config) *int { return &c.tier.Readers }), 10)),
		dynamic(withDefault(integer("remote.log.manager.copy.max.bytes.per.second", "The node's limit for uploads.",
			1, math.MaxInt64, func(c *Config) *int64 { return &c.tier.CopyRate }), int64(math.MaxInt64))),
		dynamic(withDefault(integer("remote.log.manager.fetch.max.bytes.per.second", "The node's limit for downloads.",
			1, math.MaxInt64, func(c *Config) *int64 { return &c.tier.FetchRate }), int64(math.MaxInt64))),
		dynamic(withDefault(duration("remote.list.offsets.request.timeout.ms",
			"How long ListOffsets waits for the bucket, unless the request has its own timeout.",
			1, func(c *Config) *time.Duration { return &c.tier.ListTimeout }), 30*time.Second)),
	)
}

// scrubRateSetting stores 0 as -1, since a zero in the field stands for the default.
func scrubRateSetting() Setting {
	s := integer("sekali.tier.scrub.bytes.per.second",
		"The node's limit for the downloads that verify the bucket, once per sekali.scrub.interval.ms. "+
			"With 0, those downloads are off.",
		0, math.MaxInt64, func(c *Config) *int64 { return &c.tier.ScrubRate })
	set := s.set
	s.get = func(c *Config) string { return strconv.FormatInt(max(c.tier.ScrubRate, 0), 10) }
	s.set = func(c *Config, v string) error {
		err := set(c, v)
		if err == nil && c.tier.ScrubRate == 0 {
			c.tier.ScrubRate = -1
		}
		return err
	}
	return withDefault(s, 1<<20)
}

// copiersSetting takes -1 for the default, since that is the value in the files of Kafka 3.9.
func copiersSetting() Setting {
	const copiers = 10
	s := integer("remote.log.manager.copier.thread.pool.size", "How many partitions upload at a time.",
		1, math.MaxInt32, func(c *Config) *int { return &c.tier.Copiers })
	set := s.set
	s.set = func(c *Config, v string) error {
		if strings.TrimSpace(v) == "-1" {
			v = strconv.Itoa(copiers)
		}
		return set(c, v)
	}
	return withDefault(s, copiers)
}

// bucketSettings are not dynamic, so that no client can send the records or the credentials elsewhere.
func bucketSettings() []Setting {
	text := func(name, doc string, at func(*Tier) *string) Setting {
		return Setting{Name: "sekali.tier." + name, Type: kmsg.ConfigTypeString, Doc: doc,
			get: func(c *Config) string { return *at(&c.tier) },
			set: func(c *Config, v string) error {
				*at(&c.tier) = strings.TrimSpace(v)
				return nil
			}}
	}
	return []Setting{
		text("url", "The bucket, as s3://BUCKET/PREFIX or file:///PATH. Not set: sekali.remote in the data directory of "+
			"a single node.", func(t *Tier) *string { return &t.URL }),
		text("endpoint", "The URL of the S3 service. Not set: AWS.", func(t *Tier) *string { return &t.Endpoint }),
		text("region", "The region of the bucket. Not set: us-east-1.", func(t *Tier) *string { return &t.Region }),
		text("ca.file", "The certificates, in PEM, by which the S3 service is verified; it is read again when it has "+
			"changed. Not set: the system's.",
			func(t *Tier) *string { return &t.CAFile }),
		text("credentials.file", "A properties file with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and perhaps "+
			"AWS_SESSION_TOKEN. Not set: those environment variables.", func(t *Tier) *string { return &t.CredentialsFile }),
		text("web.identity.token.file", "A file with a token that is exchanged for credentials, as Kubernetes provides it.",
			func(t *Tier) *string { return &t.TokenFile }),
		text("web.identity.role.arn", "The role for which the web identity token is exchanged.",
			func(t *Tier) *string { return &t.RoleARN }),
		text("web.identity.endpoint", "The URL of the service that exchanges the web identity token for "+
			"credentials.",
			func(t *Tier) *string { return &t.STSEndpoint }),
	}
}
