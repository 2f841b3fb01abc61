package batch

import (
	"encoding/json"
	"os"
	"path/filepath"

	"raftlab/chaos"
	"raftlab/chaos/internal/page/document"
)

const (
	// SimulatorPage is the timeline of a failure, beside the table.
	SimulatorPage = "simulator.html"
	simulatorFile = "simulator.json" // the Simulation, for `raftlab check`
)

// Simulation is what `raftlab sim --result` writes. It is a file, because a simulator with a planted bug is another process.
type Simulation struct {
	Verdict chaos.Verdict
	Reason  string
	// The totals of all seeds.
	Seeds, Operations, Faults, PowerCuts int
	Traces                               uint64 `json:",omitempty"` // the sum of their trace hashes

	Repeat string // for a seed that has failed or hangs
	// Only a failure has these.
	Check, Title string
	Story        []string
}

// Lines returns the title and the sequence of events of a failure, for the console.
func (s *Simulation) Lines() []string {
	return document.ConsoleLines(document.Say("title", s.Title), document.Lines{Label: "events", Lines: s.Story})
}

func (s *Simulation) Write(path string) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o644)
}

func (s *Simulation) Read(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, s)
}

// saveSimulation keeps the verdict of the simulator beside the runs, because it has no run directory.
func (t Table) saveSimulation(out string) error {
	_, simulated := t.apart()
	if len(simulated) == 0 || simulated.worst().Verdict == chaos.Nothing {
		return nil
	}

	row := simulated.worst()
	var s Simulation
	if row.Simulated != nil {
		s = *row.Simulated
	}
	s.Verdict = row.Verdict
	s.Reason = row.Reason
	return s.Write(filepath.Join(out, simulatorFile))
}

// SavedSimulation reads the verdict of the simulator that Table.Write has saved. It reports false for any other path.
func SavedSimulation(path string) (s Simulation, ok bool) {
	if filepath.Base(path) != simulatorFile {
		return s, false
	}
	err := s.Read(path)
	return s, err == nil && s.Verdict != ""
}
