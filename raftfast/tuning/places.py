"""The places where etcd can be configured, and what each place implies about the cluster."""

from collections.abc import Mapping

# The names of etcd's settings.
HEARTBEAT_FLAG = "heartbeat-interval"
TIMEOUT = "election-timeout"

DEPLOYMENTS = ("flags", "environment", "file", "kubeadm", "k3s", "rke2", "talos", "openshift")
KUBERNETES = ("kubeadm", "k3s", "rke2", "talos", "openshift")
"""The places that indicate a Kubernetes etcd cluster."""
WITH_PRESET = ("k3s", "rke2")
"""The places that take their defaults from the preset of the same name."""

PROFILES: Mapping[str, Mapping[str, int]] = {
    "Standard": {HEARTBEAT_FLAG: 100, TIMEOUT: 1000},
    "Slower": {HEARTBEAT_FLAG: 500, TIMEOUT: 2500},
}
"""The only settings that OpenShift permits (Red Hat's documentation, "Set tuning parameters for
etcd")."""
_OTHER_PROFILE = "\n# OpenShift has only fixed profiles, and this one differs from the advice."
OPENSHIFT_LEASE = {
    "clients.renew_ms": 26_000,
    "clients.deadline_ms": 107_000,
    "clients.expires_ms": 137_000,
    "clients.retry_ms": 41_600,  # On average, client-go waits 1.6 retry periods between attempts.
}
"""The lease timings of OpenShift's operators, which are longer than the Kubernetes defaults
(source: library-go, leaderelection)."""


def texts(settings: Mapping[str, int]) -> dict[str, str]:
    """Return a ready-to-paste configuration snippet with etcd's settings for each place."""

    def lines(form: str) -> str:
        return "\n".join(form.format(name=name, value=value) for name, value in settings.items())

    arguments = lines('  - "{name}={value}"')
    quoted = lines('      {name}: "{value}"')
    profile = f'{{"spec": {{"controlPlaneHardwareSpeed": "{matching_profile(settings)}"}}}}'
    other = "" if settings in PROFILES.values() else _OTHER_PROFILE
    return {
        "file": f"# etcd --config-file: etcd ignores all flags then\n{lines('{name}: {value}')}",
        "kubeadm": (
            "# /etc/kubernetes/manifests/etcd.yaml, at the end of the list below command:\n"
            f"{lines('    - --{name}={value}')}\n"
            "# for upgrades, also kubectl -n kube-system edit configmap kubeadm-config (v1beta4):\n"
            "etcd:\n  local:\n    extraArgs:\n"
            + lines('    - {{ name: {name}, value: "{value}" }}')
            + "\n# before Kubernetes 1.31 (v1beta3), extraArgs is a map:\n"
            + lines('#     {name}: "{value}"')
        ),
        "k3s": f"# /etc/rancher/k3s/config.yaml\netcd-arg:\n{arguments}",
        "rke2": f"# /etc/rancher/rke2/config.yaml\netcd-arg:\n{arguments}",
        "talos": f"cluster:\n  etcd:\n    extraArgs:\n{quoted}",
        "openshift": f"oc patch etcd/cluster --type=merge -p '{profile}'{other}",
    }


def matching_profile(settings: Mapping[str, float]) -> str:
    """Return the fastest OpenShift profile that is no faster than the settings, or the slowest."""
    for name, profile in PROFILES.items():
        # A setting is missing if the user has set its scenario keys directly.
        if all(profile[key] >= settings.get(key, 0) for key in profile):
            return name
    return list(PROFILES)[-1]
