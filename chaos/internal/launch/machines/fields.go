package machines

import (
	"reflect"
	"strings"
)

// treatment is what virtual time does with a field of a node.
type treatment struct {
	kind   kind
	advice string // for a refusal
}

type kind int

const (
	unknown  kind = iota // a new field of compose-go; it is refused
	honoured             // the machine gets it, or the program could not notice it in a container either
	inImage              // honoured for a service that runs from its image; for a Go program, refused if there is advice, and else named
	named                // the run goes on without it, and the verdict says so
	refused
	nested // each of its fields has a treatment, such as deploy.replicas
)

// treatments has each field of types.ServiceConfig by its name in a compose file. harness/docs/guides/virtual-time.md has the same table for users.
var treatments = table(map[treatment]string{
	{kind: nested}: "deploy networks build",
	{kind: honoured}: `name profiles extends scale deploy.replicas deploy.mode container_name hostname links depends_on healthcheck
		entrypoint command environment env_file working_dir ports expose volumes configs secrets networks.aliases
		networks.ipv4_address extra_hosts
		image build.context build.dockerfile build.dockerfile_inline build.target build.args
		labels label_file annotations logging log_driver log_opt attach develop pull_policy pull_refresh_after init tty stdin_open
		networks.priority networks.gw_priority
		deploy.labels deploy.update_config deploy.rollback_config deploy.placement deploy.endpoint_mode
		build.labels build.tags build.cache_from build.cache_to build.no_cache build.no_cache_filter build.pull build.provenance build.sbom
		build.entitlements build.ssh build.secrets build.extra_hosts build.isolation build.network
		build.shm_size build.ulimits build.privileged`,
	{kind: inImage}: "restart deploy.restart_policy stop_signal stop_grace_period user group_add build.additional_contexts",
	{inImage, "a Go program has one disk, on which its files last"}: "tmpfs",
	{kind: named}: `pre_stop
		deploy.resources blkio_config cpu_count cpu_percent cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpus cpuset cpu_shares
		mem_limit mem_reservation memswap_limit mem_swappiness oom_kill_disable oom_score_adj pids_limit shm_size
		storage_opt ulimits sysctls
		umask read_only privileged cap_add cap_drop security_opt userns_mode device_cgroup_rules credential_spec
		cgroup cgroup_parent ipc pid isolation runtime platform build.platforms dockerfile
		dns dns_opt dns_search domainname mac_address
		networks.driver_opts networks.interface_name networks.mac_address networks.use_service_name_alias`,
	{refused, "each service has one IPv4 address"}:                      "networks.ipv6_address networks.link_local_ips",
	{refused, "a service reaches only the other services"}:              "external_links",
	{refused, "each service has its own address and its own host name"}: "network_mode net uts",
	{refused, "name each volume in `volumes`"}:                          "volumes_from volume_driver",
	{refused, "only the command of the service runs"}:                   "pre_start post_start provider models",
	{refused, "a service has no devices and no Docker daemon"}:          "devices gpus use_api_socket",
})

func table(groups map[treatment]string) map[string]treatment {
	byField := map[string]treatment{}
	for t, fields := range groups {
		for field := range strings.FieldsSeq(fields) {
			byField[field] = t
		}
	}
	return byField
}

// checkFields refuses or names each field that the service sets, and that its machines do not get.
func (n *node) checkFields() {
	eachField("", reflect.ValueOf(n.ServiceConfig), func(name string, value reflect.Value) {
		isCollection := value.Kind() == reflect.Map || value.Kind() == reflect.Slice
		if value.IsZero() || isCollection && value.Len() == 0 {
			return
		}

		if name == "restart" && n.Deploy != nil && n.Deploy.RestartPolicy != nil {
			return // compose-go has derived it from deploy.restart_policy
		}

		restartsInApplication := n.Application && strings.Contains(name, "restart")
		switch t := treatments[name]; {
		case n.pkg == "" && (name == "tty" || name == "stdin_open"): // a shell or Python behaves differently at a terminal
			n.ignored = append(n.ignored, name)
		case t.kind == inImage && (n.pkg == "" || restartsInApplication):
		case t.kind == named, t.kind == inImage && t.advice == "":
			n.ignored = append(n.ignored, name)
		case t.kind == inImage:
			n.refuse("a service in `go` does not have %s; %s", name, t.advice)
		case t.kind == refused:
			n.refuse("virtual time does not have %s; %s", name, t.advice)
		case t.kind == unknown:
			n.refuse("virtual time does not know the field %s", name)
		}
	})
}

// eachField visits the fields of a struct, or of the structs in a pointer or a map. Extensions such as x-note mean nothing to compose.
func eachField(prefix string, v reflect.Value, visit func(name string, value reflect.Value)) {
	switch v.Kind() {
	case reflect.Pointer:
		eachField(prefix, v.Elem(), visit)
	case reflect.Map:
		for _, element := range v.Seq2() {
			eachField(prefix, element, visit)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			switch name, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); {
			case field.Anonymous:
				eachField(prefix, value, visit)
			case name == "-" || name == "#extensions":
			case treatments[prefix+name].kind == nested:
				eachField(prefix+name+".", value, visit)
			default:
				visit(prefix+name, value)
			}
		}
	}
}
