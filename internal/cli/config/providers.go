package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sekali/internal/base/textfile"
)

const (
	providersSetting = "config.providers"
	providerPackage  = "org.apache.kafka.common.config.provider."
)

// providerClasses are Kafka's own providers, by the names they are usually given.
var providerClasses = map[string]string{
	"env": providerPackage + "EnvVarConfigProvider", "file": providerPackage + "FileConfigProvider",
	"dir": providerPackage + "DirectoryConfigProvider", "directory": providerPackage + "DirectoryConfigProvider",
}

// referenceForm is ${provider:key} or ${provider:path:key}.
var referenceForm = regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

func declaresProvider(name string) bool {
	return name == providersSetting || strings.HasPrefix(name, providersSetting+".")
}

// providers looks up references as Kafka's config providers do (KIP-297, KIP-421).
type providers struct {
	settings map[string]string        // config.providers and config.providers.*
	files    map[string]*propertyFile // read so far
}

// declared reports whether config.providers lists a provider. References to others are ordinary text.
func (p *providers) declared(provider string) bool {
	return provider != "" && slices.Contains(splitList(p.settings[providersSetting]), provider)
}

// lookup gives the value of a reference to a declared provider. Errors hold no value.
func (p *providers) lookup(provider, path, key string) (string, error) {
	prefix := providersSetting + "." + provider
	class := strings.TrimSpace(p.settings[prefix+".class"])
	if class == providerClasses["env"] {
		return lookupEnv(path, key, p.settings[prefix+".param.allowlist.pattern"])
	}
	if class != providerClasses["file"] && class != providerClasses["directory"] {
		return "", fmt.Errorf("set %s.class to %s, FileConfigProvider or DirectoryConfigProvider; no other is supported",
			prefix, providerClasses["env"])
	}

	if path == "" {
		return "", fmt.Errorf("no path; write ${%s:PATH:KEY}", provider)
	}
	if allowed := splitList(p.settings[prefix+".param.allowed.paths"]); len(allowed) > 0 {
		path = filepath.Clean(path)
		if !slices.ContainsFunc(allowed, func(dir string) bool { return within(dir, path) }) {
			return "", fmt.Errorf("the path is outside %s.param.allowed.paths", prefix)
		}
	}

	if class == providerClasses["file"] {
		return p.lookupFile(path, key)
	}
	if key != filepath.Base(key) {
		return "", errors.New("the key must be the name of a file in the directory")
	}
	return readSecretFile(filepath.Join(path, key))
}

// readSecretFile returns the text of a file that holds one value, without the line ends after it.
func readSecretFile(path string) (string, error) {
	b, err := readFile(path)
	if err != nil {
		return "", err
	}
	text := textfile.Decode(b)
	return strings.TrimRight(text, "\n"), textfile.CheckLines(text)
}

func lookupEnv(path, name, allowlist string) (string, error) {
	if path != "" {
		return "", errors.New("a variable has neither a path nor a default; write only its name")
	}
	if allowlist != "" {
		allowed, err := regexp.MatchString("^(?:"+allowlist+")$", name)
		if err != nil {
			return "", fmt.Errorf("allowlist.pattern: %w", err)
		}
		if !allowed {
			return "", errors.New("the variable does not match the provider's allowlist.pattern")
		}
	}

	value, ok := os.LookupEnv(name)
	if !ok {
		return "", errors.New("the environment variable is not set")
	}
	return value, nil
}

func (p *providers) lookupFile(path, key string) (string, error) {
	if p.files[path] == nil {
		f, err := readProperties(path)
		if err != nil {
			return "", err
		}
		p.files[path] = f
	}

	value, ok := p.files[path].values[key]
	if !ok {
		return "", errors.New("the file does not have that key")
	}
	return value, nil
}

func within(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsAbs(dir) && filepath.IsLocal(rel)
}

// splitList gives the items of a comma-separated list, trimmed, without empty ones.
func splitList(list string) []string {
	var items []string
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
