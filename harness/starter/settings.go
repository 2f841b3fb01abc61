package starter

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// settings returns the text of the commands of a service, and of the scripts and settings that are mounted into it, without comments.
func (s Service) settings() string {
	text := s.Entrypoint + " " + s.Command
	for _, mount := range s.Mounts {
		for _, ending := range []string{".sh", ".sql", ".conf", ".cnf"} {
			files, _ := filepath.Glob(filepath.Join(mount, "*"+ending)) // Glob fails only if the pattern is invalid
			if filepath.Ext(mount) == ending {
				files = append(files, mount)
			}
			for _, file := range files {
				if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() > 1<<20 {
					continue
				}
				content, _ := os.ReadFile(file) // a file that init cannot read has no settings that it knows
				text += "\n" + comment.ReplaceAllString(string(content), "")
			}
		}
	}
	return text
}

// allSettings also has the variables of the service, and the services on which it depends.
func (s Service) allSettings() string {
	text := s.settings() + "\n" + strings.Join(s.DependsOn, " ")
	for name, value := range s.Environment {
		text += "\n" + name + "=" + value
	}
	return text
}

// replicationWord matches the words with which settings connect the nodes of a cluster.
var replicationWord = regexp.MustCompile(`(?i)join|peer|seed|cluster|replica|master|primary|leader|member|raft|quorum|bootstrap|gossip|routes|` +
	`slave|standby|follow|discovery|partner|nodes`)

// replicationVariables returns a line for each variable that may connect nodes. Any other variable that names a service may come from an
// env_file that the whole project shares.
func (s Service) replicationVariables() (text string) {
	for name, value := range s.Environment {
		if replicationWord.MatchString(name + "=" + value) {
			text += name + "=" + value + "\n"
		}
	}
	return text
}

// idleCommand matches a command that only keeps a container alive, so that the user can run tools in it.
var idleCommand = regexp.MustCompile(`^(\S*sh -c )?["']?(\S*/)?(sleep \S+|tail -[fF] /dev/null)["']?$`)

func (s Service) idle() bool {
	return idleCommand.MatchString(strings.TrimSpace(s.Entrypoint + " " + s.Command))
}

// controller reports whether the service is a node of Kafka that serves no clients, according to its setting process.roles.
func (s Service) controller() bool {
	return s.Environment["KAFKA_PROCESS_ROLES"]+s.Environment["KAFKA_CFG_PROCESS_ROLES"] == "controller"
}

// clientTools are programs that only use a database. Next to one of the words in serverTools, they prepare a node before it starts.
var (
	clientTools = regexp.MustCompile(`(?:^|[\s"'(;&|]|bin/)(redis-cli|valkey-cli|psql|mysql|mariadb)\s`)
	serverTools = regexp.MustCompile(`\b(redis-server|valkey-server|mysqld|mariadbd|docker-entrypoint|pg_basebackup|exec)\b`)
)

// job reports whether the service has the image of a database, but only runs commands in other services, for example to form a cluster.
func (s Service) job() bool {
	text := strings.TrimSpace(s.Entrypoint + " " + s.Command)
	if strings.HasPrefix(text, "-") || kindOf(s).name == unknown.name { // options of the server that the image starts, or a program of the user
		return false
	}
	if strings.Contains(text, ".sh") {
		text = s.settings() // the script may be mounted
	}
	return clientTools.MatchString(text) && !serverTools.MatchString(text)
}

var comment = regexp.MustCompile(`(?m)^\s*(#|--).*$`)

// clusterSetting matches a setting of Redis Cluster, Galera or Group Replication, and the programs that promote a standby of PostgreSQL.
var clusterSetting = regexp.MustCompile(`(?i)cluster-enabled\s+yes|wsrep[-_]cluster[-_]address|gcomm://|group[-_]replication|patroni|repmgrd|pg_autoctl`)

// passwordSetting matches the password in redis.conf.
var passwordSetting = regexp.MustCompile(`(?m)^\s*requirepass\s+\S`)

// clustered reports whether the services form a cluster by themselves or with another service, such as redis-cli --cluster create.
func clustered(nodes, services []Service) bool {
	return slices.ContainsFunc(nodes, func(s Service) bool { return clusterSetting.MatchString(s.allSettings()) }) || slices.ContainsFunc(services, func(s Service) bool {
		usesNodesOnly := s.own() && !slices.Contains(namesOf(nodes), s.Name) // such as manage.py qcluster
		return strings.Contains(s.Entrypoint+" "+s.Command, "cluster") && !usesNodesOnly || s.job() && clusterSetting.MatchString(s.settings())
	})
}

// password returns the value of --requirepass in the command of Redis. A value can contain a variable of compose, such as
// ${P:?set P in .env}. The shell in the container replaces $$P, so this is a variable of the service. If the value is not clear,
// password returns an empty string.
func (s Service) password() string {
	_, text, _ := strings.Cut(s.Command, "--requirepass")
	value := argument(text)
	if name := containerVariable.FindStringSubmatch(value); name != nil {
		return s.Environment[name[1]+name[2]]
	} else if strings.Contains(value, "$$") {
		return ""
	}
	return value
}

var containerVariable = regexp.MustCompile(`^\$\$(?:\{(\w+)\}|(\w+))$`)

// argument returns the first word of a command, without its quotes. It is empty if a quote or ${ has no end.
func argument(text string) string {
	text = strings.TrimSpace(text)
	ends := " \t\n\"'\\" // a quote or backslash at the end of the word belongs to a command inside quotes
	for _, quote := range []string{`\"`, `"`, `'`} {
		if rest, quoted := strings.CutPrefix(text, quote); quoted {
			text, ends = rest, quote[len(quote)-1:]
			break
		}
	}
	braces := 0
	for i, r := range text {
		switch {
		case r == '{' && i > 0 && text[i-1] == '$':
			braces++
		case r == '}' && braces > 0:
			braces--
		case braces == 0 && strings.ContainsRune(ends, r):
			return strings.TrimSuffix(text[:i], `\`)
		}
	}
	if braces > 0 || len(ends) == 1 {
		return ""
	}
	return text
}
