package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// oldTopic has no retention of its own. Its records are older than the default, and only a setting made at run time
// keeps them.
const oldTopic = "moved-old"

const (
	movedUser       = "moved-user"
	movedAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	movedSupers     = "super.users=User:ANONYMOUS"
)

// movedACL denies the user to read the old topic.
func movedACL() *kadm.ACLBuilder {
	return kadm.NewACLs().Topics(oldTopic).ResourcePatternType(kadm.ACLPatternPrefixed).Deny("User:" + movedUser).
		DenyHosts("192.0.2.7").Operations(kadm.OpRead)
}

// keepOld sets, at run time, a retention for all brokers and a longer one for this one, and adds a SCRAM user and an
// ACL. Then it writes records that are 30 days old.
func (m *mover) keepOld() error {
	for value, nodes := range map[string][]int32{"864000000": nil, "-1": {1}} {
		change := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "log.retention.ms", Value: &value}}
		all, err := m.adm.AlterBrokerConfigs(m.ctx, change, nodes...)
		for _, one := range all {
			err = errors.Join(err, one.Err)
		}
		if err != nil {
			return fmt.Errorf("log.retention.ms=%s: %w", value, err)
		}
	}
	users, err := m.adm.AlterUserSCRAMs(m.ctx, nil, []kadm.UpsertSCRAM{
		{User: movedUser, Mechanism: kadm.ScramSha512, Iterations: 8192, Password: "moved-password"}})
	if err = errors.Join(err, users.Error()); err != nil {
		return fmt.Errorf("user %s: %w", movedUser, err)
	}
	acls, err := m.adm.CreateACLs(m.ctx, movedACL())
	for _, one := range acls {
		err = errors.Join(err, one.Err)
	}
	if err != nil {
		return fmt.Errorf("ACL: %w", err)
	}
	return m.writeOld(oldTopic)
}

func (m *mover) writeOld(topic string) error {
	var records []*kgo.Record
	for i := range 5 {
		records = append(records, &kgo.Record{Topic: topic, Value: fmt.Append(nil, i),
			Timestamp: time.Now().AddDate(0, 0, -30)})
	}
	return m.cl.ProduceSync(m.ctx, records...).FirstErr()
}

// ageOld makes the old topic's records arrive when they are dated, or they would stay for a day under any setting.
func ageOld(data string) error {
	segments, err := filepath.Glob(filepath.Join(data, oldTopic+"-0", "*.log"))
	if len(segments) == 0 {
		return errors.Join(err, fmt.Errorf("%s has no segment in %s", oldTopic, data))
	}
	for _, name := range segments {
		err = errors.Join(err, os.Chtimes(name, time.Time{}, time.Now().AddDate(0, 0, -30)))
	}
	return err
}

// oldKept waits until retention has emptied a topic that keeps records for 1 s. The old topic must then still have
// its records, and the user and the ACL must be there.
func (m *mover) oldKept() error {
	const control = "moved-control"
	brief := "1000"
	if _, err := m.adm.CreateTopic(m.ctx, 1, 1, map[string]*string{"retention.ms": &brief}, control); err != nil {
		return err
	}
	if err := m.writeOld(control); err != nil {
		return err
	}
	var starts kadm.ListedOffsets
	if err := until(func() (done bool, err error) {
		starts, err = m.adm.ListStartOffsets(m.ctx, control, oldTopic)
		return starts[control][0].Offset == 5, errors.Join(err, starts.Error())
	}); err != nil {
		return err
	}
	if start := starts[oldTopic][0].Offset; start != 0 {
		return fmt.Errorf("%s begins at offset %d", oldTopic, start)
	}
	users, err := m.adm.DescribeUserSCRAMs(m.ctx, movedUser)
	if infos := users[movedUser].CredInfos; err == nil && (len(infos) != 1 || infos[0].Iterations != 8192) {
		err = fmt.Errorf("user %s has %v", movedUser, infos)
	}
	if err != nil {
		return err
	}
	acls, err := m.adm.DescribeACLs(m.ctx, movedACL())
	if err != nil {
		return err
	}
	if len(acls) != 1 || len(acls[0].Described) != 1 {
		return fmt.Errorf("the ACL is described as %+v", acls)
	}
	_, err = m.adm.DeleteTopic(m.ctx, control) // Kafka's metadata, with which the data goes back, does not have it
	return err
}
