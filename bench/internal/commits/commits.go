// Package commits measures the transactions a second of one Java client, on sekali with durability=written and on
// Apache Kafka, which does not flush either. Commits.java takes the turns, so that one warm JVM serves both sides.
package commits

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

// Run is the suite. It has no target.
func Run(ctx context.Context, args []string) (met bool, err error) {
	opt := suite.Options{Rounds: 7, Turn: 5 * time.Second}
	if err := opt.Parse("commits", args); err != nil {
		return false, err
	}
	kafka, err := localcluster.Kafka(ctx, opt.Kafka)
	if err != nil {
		return false, err
	}
	starting, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	var addrs []string
	for _, program := range []localcluster.Program{localcluster.Sekali(opt.Sekali, "sekali.durability=written"), kafka} {
		b, failure := opt.Start(starting, 1, program)
		if failure != nil {
			return false, failure
		}
		defer func() { err = errors.Join(err, b.Close()) }()
		addrs = append(addrs, b.Addrs()...)
	}
	client := exec.CommandContext(ctx, "java", "-cp", opt.Kafka+"/target/lib/*", "bench/internal/commits/Commits.java",
		fmt.Sprint(opt.Rounds), fmt.Sprint(opt.Turn.Seconds()), "sekali="+addrs[0], "kafka="+addrs[1])
	client.Stdout, client.Stderr = os.Stdout, os.Stderr
	return true, client.Run()
}
