package launch

import "raftlab/internal/mask"

// A field of x-raftlab such as `node-env: PASSWORD=$DB_PASSWORD` brings a secret into the settings, which a hunt and a run write to files.
// These files get stars, and the process that reads them takes the field from the folder again.

// freeTexts returns the settings that can contain a secret, by the names of their fields.
func (s *Settings) freeTexts() map[string]*string {
	return map[string]*string{"client": &s.Client, "node-args": &s.NodeArgs, "node-env": &s.NodeEnv}
}

// withoutSecrets leaves a value of the command line as it is, because no other process could restore it.
func (p *Plan) withoutSecrets(s Settings) Settings {
	if p.adapter.folder == nil {
		return s
	}

	fields := p.adapter.folder.Values()
	for name, text := range s.freeTexts() {
		if *text == fields[name] {
			*text = mask.Text(*text)
		}
	}
	return s
}

func (p *Plan) restoreSecrets() {
	fields := p.adapter.folder.Values()
	for name, text := range p.freeTexts() {
		if mask.Applied(*text) && fields[name] != "" {
			*text = fields[name]
		}
	}
}
