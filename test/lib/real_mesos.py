"""An installed Mesos in place of mesos-local. Cluster uses it when $TEST_MESOS_BIN is set (`make test-mesos`).

Its flags are those of the ready settings (admin/packaging/mesos), changed so that any user can run many on one host.
"""
import contextlib
import json
import os
import shlex
import signal
import subprocess
from pathlib import Path

from cluster import Master, Process, free_port
from tree import MESOS_SHARE

RESOURCES = "cpus:4;mem:4096;disk:10000"
PORTS_PER_AGENT = 100
ROLES = ("root", "www", "www-data", "nobody")
START = f"{MESOS_SHARE}/start"
AGENT_IP = "10.76.0.1"  # of container_agents.py: tasks in a network of their own cannot reach the loopback
NEED_ROOT = ("--isolation", "--enforce_container_disk_quota", "--image_providers", "--containerizers",
             "--agent_subsystems", "--network_cni_config_dir", "--network_cni_plugins_dir", "--default_container_dns",
             "--image_gc_config")


def ready_command(part, home, master, flags):
    """The command of the master or an agent, with flags that replace the ready ones. Writes home/settings."""
    Path(home).mkdir(exist_ok=True)
    settings = {"MASTER": master, "IP": AGENT_IP, "WORK_DIR": home,
                "MESOS_BIN": str(Path(os.environ["TEST_MESOS_BIN"]).resolve())}
    lines = [f"{name}={shlex.quote(value)}\n" for name, value in settings.items()]
    Path(home, "settings").write_text("".join(lines) + f"{part.upper()}_FLAGS=({shlex.join(flags)})\n")
    return subprocess.check_output([START, "--print", part, f"{home}/settings"], text=True).splitlines()


def has_container_exec():
    """clusterd has this subsystem, and `task exec` in Docker containers, only after 0.9.0."""
    agent = Path(os.environ["TEST_MESOS_BIN"], "mesos-agent")
    return "container_exec" in subprocess.getoutput(f"{shlex.quote(str(agent))} --help")


def flag_name(flag):
    return flag.partition("=")[0]


def role_accounts(directory):
    """An environment in which the tests' roles are names of the current user: an agent rejects an unknown user."""
    passwd = Path(directory, "passwd")
    passwd.write_text("".join(f"{role}:x:{os.getuid()}:{os.getgid()}::/:/bin/sh\n" for role in ROLES))
    return {"LD_PRELOAD": "libnss_wrapper.so", "NSS_WRAPPER_PASSWD": str(passwd), "NSS_WRAPPER_GROUP": "/etc/group"}


class RealMesos(Master):
    """A master and its agents. Takes the arguments of Master, and rejects flags that have no equivalent."""

    def __init__(self, _build, directory, port, agents, _simulate, resources, flags):
        options = dict(flag.partition("=")[::2] for flag in flags)
        hostname, attributes = options.pop("--agent-hostname", "localhost"), options.pop("--attributes", "")
        shared_ports = options.pop("--shared-ports", "[]")[1:-1]
        if options:
            raise ValueError(f"only mesos-local has the flags {sorted(options)}")

        self.port, self.tls, self.agents = port, None, []
        address, loopback = f"127.0.0.1:{port}", ["--ip=127.0.0.1", "--hostname=127.0.0.1"]
        argv = ready_command("master", f"{directory}/master", address,
                             [*loopback, f"--port={port}", "--registry=in_memory", "--work_dir="])
        Process.__init__(self, "mesos-master", argv, directory)
        env = role_accounts(directory)
        for i in range(1, agents + 1):
            home, first_port = f"{directory}/agent{i}", 32000 + i * PORTS_PER_AGENT
            ports = ",".join(filter(None, (shared_ports, f"{first_port}-{first_port + PORTS_PER_AGENT - 1}")))
            own = resources or f"{RESOURCES};ports:[{ports}]"
            ready = ready_command("agent", home, address, [
                "--ip=127.0.0.1", f"--port={free_port()}", f"--hostname={hostname.replace('%d', str(i))}",
                f"--attributes={attributes.replace('%d', str(i))}", f"--resources={own}", f"--work_dir={home}/work",
                f"--runtime_dir={home}/run", "--no-systemd_enable_support"])
            argv = [word for word in ready if flag_name(word) not in NEED_ROOT]
            argv += ["--launcher=posix", "--no-switch_user", f"--executor_environment_variables={json.dumps(env)}"]
            if any(word.endswith("container_exec") for word in ready):
                argv.append("--agent_subsystems=container_exec")
            agent = Process(f"mesos-agent{i}", argv, directory, env)
            agent.settings, agent.root_flags = f"{home}/settings", [w for w in ready if flag_name(w) in NEED_ROOT]
            self.agents.append(agent)

    def start(self):
        super().start()
        for agent in self.agents:
            agent.spawn()
        # Frequent requests would starve an agent in a guest with one CPU, which then exits.
        for agent in self.agents:
            agent.wait_ready(lambda: len(json.loads(self.get("/slaves"))["slaves"]) == len(self.agents), pause=0.7)

    def kill9(self):
        """Executors and tasks outlive their agent. They are the processes that work in this cluster's sandboxes."""
        for agent in self.agents:
            if agent.popen:
                agent.kill9()
        super().kill9()
        for link in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if os.readlink(link / "cwd").startswith(f"{self.dir}/agent"):
                    os.kill(int(link.name), signal.SIGKILL)

    def stop(self, _seconds=30):
        self.kill9()
