// Package parcel writes a finding as one folder that a user can send to the authors of the tested system:
//
//	sources, err := parcel.Collect(project)
//	err = sources.Write("runs/latest/finding", finding)
//
// The folder has a text for an issue, the report with its logs, the schedule, the files that a clone lacks, and a script that repeats the
// run in such a clone. It has no local path, no file that Git ignores or that the run has not used, and no uncommitted secret that the
// lab can recognise. It names what the receiver must supply. The package sends nothing.
//
// # Which files are copied
//
// A run uses the sources of its Go programs, the imports of a Python client, and the mounts, configs and env_file of the services that
// ran. It also uses their Dockerfiles, and the sources of COPY in each image that was built. These files are only named, mostly because
// they may hold secrets:
//
//   - a file that Git ignores, a file outside of the repository, a secret of Compose, a private key, a binary, and a file above 1 MiB;
//   - a file that Git does not track, if its name or one of its folders begins with a dot, such as .env;
//   - a file that Git does not track, if the run has used it only through a copy or a mount of the whole project, as in `COPY . /app`.
//
// Without a repository, nothing tells which files are private, so only the compose files and the source of the client are copied. If Git
// refuses to read the repository, no file of the project is.
//
// The script sets the variables that the compose file takes from the shell. It has only the name of one that comes from an untracked
// .env, or holds a private key. The lab cannot see what a command of the user reads on this machine. If the run had one, the issue also
// lists the files that differ from the commit and were not copied.
package parcel
