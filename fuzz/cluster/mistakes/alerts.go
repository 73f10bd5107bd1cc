package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// alert is a rule whose action advises a command. It is not evaluated as Prometheus would, but errs towards firing: it
// fires as soon as one series of its first metric is above the rule's first threshold, whatever the labels, the
// duration and the further conditions are.
type alert struct {
	metric    string
	threshold float64
	action    string
}

var (
	ruleText  = regexp.MustCompile(`(?s)expr: ([^\n]+).*?action: ([^\n]+)`)
	condition = regexp.MustCompile(`^[^_]*\b(sekali_\w+)(?:\{[^}]*\})?(?:\[\w+\])?\)* > ([\d.e]+)(?: |$)`)
)

func readAlerts(path string) (alerts []alert, _ error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for _, rule := range ruleText.FindAllStringSubmatch(string(text), -1) {
		m, action := condition.FindStringSubmatch(rule[1]), strings.Trim(rule[2], `"`)
		if m != nil && len(commandsIn(action)) > 0 {
			threshold, err := strconv.ParseFloat(m[2], 64)
			if err != nil {
				return nil, err
			}
			alerts = append(alerts, alert{m[1], threshold, action})
		}
	}
	return alerts, nil
}

// firing returns the actions of the alerts that a page of metrics fires, one on each line.
func firing(alerts []alert, metrics string) (actions string) {
	highest := map[string]float64{}
	for line := range strings.Lines(metrics) {
		if end := strings.IndexAny(line, "{ "); end > 0 {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' ')+1:]), 64) // or 0
			highest[line[:end]] = max(highest[line[:end]], value)
		}
	}
	for _, a := range alerts {
		if highest[a.metric] > a.threshold {
			actions += a.action + "\n"
		}
	}
	return actions
}

// scraper takes no proxy from the environment, and gives up on a node that is paused.
var scraper = &http.Client{
	Timeout:   3 * time.Second,
	Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true},
}

func scrape(ctx context.Context, admin string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/metrics", nil)
	if err != nil {
		return "", err
	}
	resp, err := scraper.Do(req)
	if err != nil {
		return "", err
	}
	page, err := io.ReadAll(resp.Body)
	return string(page), errors.Join(err, resp.Body.Close())
}
