package monitoring

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"raftlab/harness"
)

// samplesFile is the name of the file with the samples of one node: one line of JSON per sample, oldest first.
const samplesFile = "status.jsonl"

// Samples writes the samples of a Monitor to nodes/<name>/status.jsonl, without a buffer, so that they survive a kill of
// the lab. Samples is safe for concurrent use.
type Samples struct {
	run *harness.RunDir

	mu    sync.Mutex
	files map[string]*os.File
	err   error
}

// NewSamples returns a writer, which creates the file of a node when it receives the first sample of this node.
func NewSamples(r *harness.RunDir) *Samples { return &Samples{run: r, files: map[string]*os.File{}} }

// Write adds a sample. A full disk must not end the run, so Close, not Write, returns the first error.
func (s *Samples) Write(sample Sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return
	}
	s.err = s.write(sample)
}

func (s *Samples) write(sample Sample) error {
	file := s.files[sample.Node]
	if file == nil {
		dir, err := s.run.Node(sample.Node)
		if err != nil {
			return err
		}
		if file, err = os.OpenFile(filepath.Join(dir, samplesFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644); err != nil {
			return fmt.Errorf("harness: write the samples: %w", err)
		}
		s.files[sample.Node] = file
	}
	line, err := json.Marshal(sample)
	if err == nil {
		_, err = file.Write(append(line, '\n'))
	}
	if err != nil {
		return fmt.Errorf("harness: write the samples of %s: %w", sample.Node, err)
	}
	return nil
}

// Close closes the files. The returned error contains the first error of Write and the errors of closing the files.
func (s *Samples) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.err
	for _, file := range s.files {
		err = errors.Join(err, file.Close())
	}
	s.files = map[string]*os.File{}
	return err
}

// ReadSamples returns the samples of each node in a run directory. ReadSamples ignores an incomplete last line, which a
// crash of the lab can leave.
func ReadSamples(dir string) (map[string][]Sample, error) {
	samples := map[string][]Sample{}
	nodes, err := os.ReadDir(filepath.Join(dir, harness.NodesDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("harness: read the samples: %w", err)
	}
	var failed []error
	for _, entry := range nodes {
		node := entry.Name()
		of, err := readSamples(dir, filepath.Join(harness.NodesDir, node, samplesFile))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			failed = append(failed, err)
		}
		samples[node] = slices.DeleteFunc(of, func(s Sample) bool { return s.Node != node })
	}
	return samples, errors.Join(failed...)
}

func readSamples(dir, name string) ([]Sample, error) {
	data, err := harness.ReadFile(dir, name)
	if err != nil {
		return nil, fmt.Errorf("harness: read the samples: %w", err)
	}
	var samples []Sample
	lines := bufio.NewScanner(bytes.NewReader(data))
	lines.Buffer(nil, 1<<20)
	for n := 1; lines.Scan(); n++ {
		var sample Sample
		if err := json.Unmarshal(lines.Bytes(), &sample); err != nil {
			if bytes.HasSuffix(data, lines.Bytes()) { // the last line is incomplete, because the lab crashed while writing it
				return samples, nil
			}
			return samples, fmt.Errorf("harness: read the samples: %s: line %d: %w", filepath.Join(dir, name), n, err)
		}
		samples = append(samples, sample)
	}
	return samples, lines.Err()
}
