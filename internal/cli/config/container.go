package config

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"sekali/internal/storage/store"
)

// imageDirSetting marks the settings file of sekali's own container image.
const imageDirSetting = "sekali.image.kafka.log.dir"

// WithKafkaEnv returns the layers of a settings file and of the KAFKA_* variables. The variables count if asked is set,
// and under the file of the container image, which then gives way to them. Otherwise their layer only says that they
// are ignored. stronger are the layers above both.
func WithKafkaEnv(file Layer, environ []string, asked bool, stronger ...Layer) []Layer {
	kafka := KafkaEnv(environ)
	switch {
	case file.Values[imageDirSetting] != "":
		return inImage(file, kafka, findMounts("/", writableMounts()), asked, namesDirectory(stronger...))
	case asked:
		return []Layer{file, kafka}
	}
	return []Layer{file, ignored(kafka, "add --kafka-env to read them")}
}

// inImage is WithKafkaEnv under the image's file. named says that a stronger layer names the data directory.
//
// A node that has run without the variables must not begin to follow them unasked: they could name an empty directory,
// or a shorter retention. So a node that follows them unasked keeps its data elsewhere than in the file's log.dir, and
// the directory that exists tells the two apart.
func inImage(file, kafka Layer, m mounts, asked, named bool) []Layer {
	file.volumes = m.volumes

	own := file.Values["log.dir"]
	separateDir := file.Values[imageDirSetting]
	candidates := append(slices.Clone(m.dataDirs), separateDir)
	if dir := cmp.Or(kafka.Values["log.dirs"], kafka.Values["log.dir"]); dir != "" {
		candidates = []string{dir}
	}

	// used is the directory in which an earlier start has followed the variables, if there is one.
	used := ""
	if at := slices.IndexFunc(candidates, holdsData); at >= 0 && candidates[at] != own {
		used = candidates[at]
	}
	ranWithout := exists(own) && used == ""

	// Unless they are asked for, the variables are ignored or refused where following them could change an existing node
	// or lose a setting.
	switch {
	case !named && !asked && used != "" && holdsData(own):
		kafka.refusals = append(kafka.refusals, fmt.Sprintf("%s and %s both hold data; move one away", own, used))
	case named && !asked:
		return []Layer{file, ignoredInImage(kafka, file.Source, "")}
	case ranWithout && !asked:
		return []Layer{file, ignoredInImage(kafka, file.Source, " --data "+own)}
	case len(m.settings) > 0 && !asked:
		kafka.refusals = append(kafka.refusals, fmt.Sprintf("%s is not read there; mount it at %s, and add --kafka-env "+
			"to the command", m.settings[0], file.Source))
	case reliesOnBitnamisClientAuth(kafka) && !asked:
		kafka.refusals = append(kafka.refusals, "Bitnami's image asks TLS clients for certificates by default, and sekali "+
			"does not; set KAFKA_CFG_SSL_CLIENT_AUTH to required or none")
	}

	file.Values = maps.Clone(file.Values)
	if kafka.listeners != "" || kafka.Values["listeners"] != "" {
		delete(file.Values, "listeners")
		delete(file.Values, "advertised.listeners")
	}

	// Choose the data directory. The one that is named or in use stays; a new node prefers a volume for Kafka's data.
	switch {
	case named || ranWithout || namesDirectory(kafka):
	case used != "":
		file.Values["log.dir"] = used
	case len(m.dataDirs) > 0:
		file.Values["log.dir"] = m.dataDirs[0]
		if exists(filepath.Join(m.dataDirs[0], store.PropertiesFile)) {
			kafka.refusals = append(kafka.refusals, fmt.Sprintf("%s holds Kafka's data; to import it as docs/kafka.md "+
				"describes, set KAFKA_LOG_DIRS=%[1]s, or else mount an empty volume", m.dataDirs[0]))
		}
	case len(kafka.variables) > 0 && !asked:
		file.Values["log.dir"] = separateDir
	}
	return []Layer{file, kafka}
}

func holdsData(dir string) bool { return exists(filepath.Join(dir, store.FormatFile)) }

func namesDirectory(layers ...Layer) bool {
	return slices.ContainsFunc(layers, func(l Layer) bool { return l.Values["log.dir"]+l.Values["log.dirs"] != "" })
}

// ignored is the layer of KAFKA_* variables that do not count.
func ignored(kafka Layer, advice string) Layer {
	var l Layer
	if len(kafka.variables) > 0 {
		l.Warnings = []string{fmt.Sprintf("%s: ignored: %s; %s", kafkaEnvSource, strings.Join(kafka.variables, ", "), advice)}
	}
	return l
}

// ignoredInImage also stops the start if the variables would have kept clients out.
func ignoredInImage(kafka Layer, file, dataFlag string) Layer {
	advice := "to read them, give the container the command: serve --config " + file + " --kafka-env" + dataFlag
	l := ignored(kafka, advice)
	if keepsClientsOut(kafka.Values) {
		l.Source = kafkaEnvSource
		l.refusals = []string{"the variables ask for TLS, SASL or ACLs, and would be ignored; " + advice}
	}
	return l
}

func keepsClientsOut(values map[string]string) bool {
	return listensWith(values, "SSL") || listensWith(values, "SASL") || values["authorizer.class.name"] != ""
}

func reliesOnBitnamisClientAuth(kafka Layer) bool {
	for name := range kafka.Values {
		if strings.HasSuffix(name, "ssl.client.auth") {
			return false
		}
	}
	return slices.Contains(kafka.variables, "KAFKA_CFG_LISTENERS") && listensWith(kafka.Values, "SSL")
}

// listensWith reports whether the protocol of a listener has a layer, SSL or SASL.
func listensWith(values map[string]string, layer string) bool {
	protocols := map[string]string{}
	for _, entry := range splitList(strings.ToUpper(values["listener.security.protocol.map"])) {
		listener, protocol, _ := strings.Cut(entry, ":")
		protocols[strings.TrimSpace(listener)] = protocol
	}

	for _, entry := range splitList(strings.ToUpper(values["listeners"] + "," + values["advertised.listeners"])) {
		listener, _, _ := strings.Cut(entry, "://")
		if strings.Contains(cmp.Or(protocols[listener], listener), layer) {
			return true
		}
	}
	return false
}
