package main

import (
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/export"
	"sekali/internal/vfs"
)

// exportCmd puts partitions under a stopped broker of Apache Kafka.
type exportCmd struct {
	Dir     string   `arg:"" name:"dir" help:"Data directory of a stopped broker; it is not changed."`
	To      string   `arg:"" name:"log-dir" help:"The log.dir of a stopped Kafka broker that has the topics."`
	Topic   []string `name:"topic" placeholder:"TOPIC" help:"${export_topic}"`
	Replace bool     `name:"replace" help:"Delete the records that Kafka already has in these partitions."`
	JSON    bool     `name:"json" help:"JSON instead of a table."`

	Bucket bucketFlags `embed:""`
}

// Run exports and says what came of each partition.
func (c *exportCmd) Run(s streams) error {
	fs := vfs.OS()
	hold, err := holdDir(fs, c.Dir, false)
	if err != nil {
		return err
	}
	defer hold.Close()
	bucket, err := c.Bucket.open("")
	if err != nil {
		return err
	}
	ctx, cancel := interruptible()
	defer cancel()
	bar := newMeter(s.err, "copying")
	rep, err := export.Run(ctx, export.Options{
		From: path.Clean(c.Dir), To: path.Clean(c.To), Topics: c.Topic, Replace: c.Replace, FS: fs, Clock: clock.Real(),
		Defaults: settings.Defaults().Store.Topic, Begin: bar.begin, Read: bar.add, Bucket: bucket,
	})
	bar.end()
	if err != nil {
		return err
	}
	warnMissingSettings(s.err, rep.MissingSettings)
	if len(rep.MissingGroupSettings) > 0 {
		fmt.Fprintln(s.err, "warning: Kafka's groups lack settings that they have here. Set them with kafka-configs.sh "+
			"--alter --group GROUP --add-config SETTINGS:")
		printSettingsToAdd(s.err, rep.MissingGroupSettings)
	}
	warnMissingQuotas(s.err, rep.MissingQuotas)
	warnOfQueues(s.err, rep.Queues)
	if c.JSON {
		return printJSON(s.out, rep)
	}
	var rows [][]string
	for _, p := range rep.Partitions {
		row := []string{p.Topic + "-" + strconv.Itoa(int(p.Partition))}
		for _, n := range []int64{p.Start, p.End, p.Batches, p.Bytes, int64(p.Aborted)} {
			row = append(row, strconv.FormatInt(n, 10))
		}
		rows = append(rows, row)
	}
	if err := printTable(s.out, []string{"PARTITION", "START", "END", "BATCHES", "BYTES", "ABORTED"}, rows); err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.out, "%d committed offsets of %d groups\n", rep.Offsets, rep.Groups)
	return err
}

// warnMissingSettings names the settings that Kafka's topics lack, in the form that kafka-configs.sh takes.
func warnMissingSettings(w io.Writer, missing map[string]map[string]string) {
	if len(missing) == 0 {
		return
	}
	fmt.Fprintln(w, "warning: Kafka's topics lack settings that they have here, and its retention may delete the copy "+
		"soon after it starts. Set them with kafka-configs.sh --alter --topic TOPIC --add-config SETTINGS, stop Kafka, "+
		"and export again with --replace:")
	printSettingsToAdd(w, missing)
}

// warnOfQueues names the files with which the queues get their positions in Kafka.
func warnOfQueues(w io.Writer, queues []export.Queue) {
	if len(queues) > 0 {
		fmt.Fprintln(w, "warning: Kafka does not know these queues, and would skip or repeat their records. Before their "+
			"workers start, run kafka-share-groups.sh --reset-offsets --execute --group GROUP --from-file FILE:")
	}
	for _, q := range queues {
		fmt.Fprintf(w, "  %s: %s (finished offsets that Kafka will deliver again: %d)\n", cell(q.Group), q.File, q.Repeated)
		if q.Early > 0 {
			fmt.Fprintf(w, "    Kafka has no delays, and will deliver %d delayed or parked records at once\n", q.Early)
		}
		if q.Letters > 0 {
			fmt.Fprintf(w, "    Kafka cannot redrive its %d unresolved dead letters; resolve them first, or export "+
				"and keep their dead-letter topics\n", q.Letters)
		}
	}
}

// warnMissingQuotas names the quotas that Kafka lacks, each entity by the options of kafka-configs.sh.
func warnMissingQuotas(w io.Writer, missing []export.Quota) {
	if len(missing) == 0 {
		return
	}
	fmt.Fprintln(w, "warning: Kafka lacks quotas that are set here. Set them with kafka-configs.sh --alter ENTITY "+
		"--add-config QUOTAS:")
	all := map[string]map[string]string{}
	for _, q := range missing {
		var options []string
		for _, entityType := range slices.Sorted(maps.Keys(q.Entity)) {
			option := "--" + strings.TrimSuffix(entityType, "-id")
			if name := q.Entity[entityType]; name != nil {
				options = append(options, option+" '"+strings.ReplaceAll(*name, "'", `'"'"'`)+"'")
			} else {
				options = append(options, option+"-defaults")
			}
		}
		values := map[string]string{}
		for name, value := range q.Values {
			values[name] = formatQuota(value)
		}
		all[strings.Join(options, " ")] = values
	}
	printSettingsToAdd(w, all)
}

func printSettingsToAdd(w io.Writer, missing map[string]map[string]string) {
	for _, owner := range slices.Sorted(maps.Keys(missing)) {
		var pairs []string
		for _, name := range slices.Sorted(maps.Keys(missing[owner])) {
			value := strings.Join(strings.Fields(missing[owner][name]), "")
			if strings.Contains(value, ",") {
				value = "[" + value + "]"
			}
			pairs = append(pairs, name+"="+value)
		}
		fmt.Fprintf(w, "  %s: %s\n", cell(owner), printable(strings.Join(pairs, ",")))
	}
}
