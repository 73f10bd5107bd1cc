package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// writeCredentials gives a site its own certificate and password, and the mirror a file with both.
func (r *round) writeCredentials(ctx context.Context, s *site) error {
	if !r.secured {
		return nil
	}
	dir := r.path(s.name)
	openssl := exec.CommandContext(ctx, "sh", "-c", "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost "+
		"-addext subjectAltName=IP:127.0.0.1 -keyout node.pem -out ca.pem && cat ca.pem >>node.pem")
	openssl.Dir = dir
	if out, err := openssl.CombinedOutput(); err != nil {
		return fmt.Errorf("create a certificate: %w: %s", err, out)
	}
	client := fmt.Appendf(nil, `security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s/ca.pem
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=%s username="mirror" password=%q;
`, dir, scramModule, s.password())
	return os.WriteFile(r.clientFile(s), client, 0o600)
}

const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required"

func (s *site) password() string { return "password-of-" + s.name }

func (r *round) clientFile(s *site) string { return r.path(s.name + "/mirror.properties") }

// securitySettings leave all rights to the clients of the first listener, and to the mirror on the target.
func (r *round) securitySettings(s *site) []string {
	if !r.secured {
		return nil
	}
	settings := []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + r.path(s.name+"/node.pem"),
		"sasl.enabled.mechanisms=SCRAM-SHA-512"}
	if s.name == "target" {
		return append(settings, "super.users=User:ANONYMOUS;User:mirror")
	}
	if r.kafka {
		settings = append(settings, "listener.name.mirror.scram-sha-512.sasl.jaas.config="+scramModule+";")
	}
	return append(settings, "super.users=User:ANONYMOUS")
}

// grantRights gives the mirror only the documented rights on the source, and adds two ACLs for it to copy.
func (r *round) grantRights(ctx context.Context) error {
	if !r.secured {
		return nil
	}
	allow := func(user string, operations ...kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow(user).Operations(operations...).ResourcePatternType(kadm.ACLPatternLiteral)
	}
	for _, acls := range []*kadm.ACLBuilder{
		allow("User:mirror", kadm.OpRead, kadm.OpDescribeConfigs).Topics(append(r.topics(), repartition, changelog)...),
		allow("User:mirror", kadm.OpRead).Topics("__transaction_state", "__consumer_offsets"),
		allow("User:mirror", kadm.OpDescribe).Clusters(),
		allow("User:alice", kadm.OpRead).Deny("User:bob").Topics(orders),
	} {
		results, err := r.from.admin.CreateACLs(ctx, acls)
		for _, result := range results {
			err = errors.Join(err, result.Err)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(r.addUser(ctx, r.from), r.addUser(ctx, r.to))
}

// addUser returns when every node accepts the mirror's login.
func (r *round) addUser(ctx context.Context, s *site) error {
	altered, err := s.admin.AlterUserSCRAMs(ctx, nil,
		[]kadm.UpsertSCRAM{{User: "mirror", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: s.password()}})
	if err := errors.Join(err, altered.Error()); err != nil {
		return err
	}
	return await(ctx, func() error {
		for _, addr := range s.mirrorAddrs {
			if _, err := r.command(ctx, "topic", "list", "-b", addr, "--command-config", r.clientFile(s)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *round) checkRights(ctx context.Context) error {
	if !r.secured {
		return nil
	}
	results, err := r.to.admin.DescribeACLs(ctx, kadm.NewACLs().Topics(orders).Operations(kadm.OpRead).
		Allow().AllowHosts().Deny().DenyHosts().ResourcePatternType(kadm.ACLPatternLiteral))
	var found []string
	for _, result := range results {
		err = errors.Join(err, result.Err)
		for _, acl := range result.Described {
			found = append(found, acl.Permission.String()+" "+acl.Principal)
		}
	}
	if err == nil && (!slices.Contains(found, "ALLOW User:alice") || !slices.Contains(found, "DENY User:bob")) {
		return fmt.Errorf("the target's ACLs for reading %s are only %q", orders, found)
	}
	return err
}
