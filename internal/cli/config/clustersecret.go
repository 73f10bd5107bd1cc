package config

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"unicode/utf8"

	"sekali/internal/base/textfile"
)

// ClusterSecretVariable holds the secret of a cluster. It is no setting, so that nothing lists or prints it.
const ClusterSecretVariable = envPrefix + "CLUSTER_SECRET"

// ClusterSecret returns the secret from a file, or else from the variable's value; it is empty if neither is given.
// Encoding, line ends and surrounding white space are not part of it. No error shows it, nor the file's name, which
// may be the secret by mistake.
func ClusterSecret(file, variable string) ([]byte, error) {
	const flag = "--cluster-secret-file (sekali.cluster.secret.file)"
	variable = strings.TrimSpace(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(variable))
	if file == "" {
		return []byte(variable), nil
	}

	raw, err := readFile(file)
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf("%s: %w; give the name of a file that holds the secret", flag, cause.Err)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}

	text := textfile.Decode(raw)
	if utf8.ValidString(text) { // else it is random bytes, which are as good a secret
		err = textfile.CheckLines(text)
	}
	text = strings.TrimSpace(text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", flag, err)
	case text == "":
		return nil, fmt.Errorf("%s: the file is empty; `sekali cluster secret` prints a secret", flag)
	case variable != "" && variable != text:
		return nil, fmt.Errorf("%s and %s hold different secrets; give only one", flag, ClusterSecretVariable)
	}
	return []byte(text), nil
}
