package api

import (
	"encoding/json"
	"regexp"
	"testing"
)

// OpenAPI Generator crashes on a field that is only null, overlooks a null inside an alternative's list of types, and
// gives an integer without a format 32 bits.
func TestOpenAPITypesSuitGenerators(t *testing.T) {
	wide := regexp.MustCompile(`_ms$|^(offset|start|end|from|until|timestamp|depth)$`)

	var walk func(name string, value any)
	walk = func(name string, value any) {
		switch value := value.(type) {
		case []any:
			for _, item := range value {
				walk(name, item)
			}
		case map[string]any:
			alternative := name == "oneOf" || name == "anyOf"
			if value["type"] == "null" && !alternative {
				t.Errorf("%s can only be null", name)
			}
			if _, several := value["type"].([]any); several && alternative {
				t.Errorf("an alternative has the types %v", value["type"])
			}
			if value["type"] == "integer" && wide.MatchString(name) && value["format"] != "int64" {
				t.Errorf("%s lacks the format int64", name)
			}
			for key, item := range value {
				walk(key, item)
			}
		}
	}

	var file any
	if err := json.Unmarshal(openAPI, &file); err != nil {
		t.Fatal(err)
	}
	walk("", file)
}
