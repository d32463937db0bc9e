"""An installed Mesos in place of mesos-local. Cluster uses it when $TEST_MESOS_BIN is set (`make test-mesos`)."""
import contextlib
import json
import os
import signal
import subprocess
from pathlib import Path

from cluster import Master, Process, free_port

RESOURCES = "cpus:4;mem:4096;disk:10000"
PORTS_PER_AGENT = 100
ROLES = ("root", "www", "www-data", "nobody")


def launcher_directory(programs):
    """Where the agent's helper programs are: beside it in a build tree, in libexec after an installation."""
    for directory in (programs, programs.parent / "libexec/mesos"):
        if (directory / "mesos-executor").exists():
            return directory
    raise FileNotFoundError(f"mesos-executor is neither in {programs} nor in ../libexec/mesos")


def role_accounts(directory):
    """An environment in which the tests' roles are names of the current user: an agent rejects an unknown user."""
    passwd = Path(directory, "passwd")
    passwd.write_text("".join(f"{role}:x:{os.getuid()}:{os.getgid()}::/:/bin/sh\n" for role in ROLES))
    return {"LD_PRELOAD": "libnss_wrapper.so", "NSS_WRAPPER_PASSWD": str(passwd), "NSS_WRAPPER_GROUP": "/etc/group"}


def flags_for_exec(programs):
    """The fork clusterd rejects sessions in containers without a flag that Apache Mesos does not have."""
    usage = subprocess.run([programs / "mesos-agent", "--help"], capture_output=True, text=True, check=False)
    return ["--agent_subsystems=container_exec"] if "--agent_subsystems" in usage.stdout + usage.stderr else []


class RealMesos(Master):
    """A master and its agents. Takes the arguments of Master, and rejects flags that have no equivalent."""

    def __init__(self, _build, directory, port, agents, _simulate, resources, flags):
        programs = Path(os.environ["TEST_MESOS_BIN"]).resolve()
        options = dict(flag.partition("=")[::2] for flag in flags)
        hostname, attributes = options.pop("--agent-hostname", "localhost"), options.pop("--attributes", "")
        shared_ports = options.pop("--shared-ports", "[]")[1:-1]
        if options:
            raise ValueError(f"only mesos-local has the flags {sorted(options)}")

        self.port, self.tls, self.agents = port, None, []
        Process.__init__(self, "mesos-master", [f"{programs}/mesos-master", "--ip=127.0.0.1", "--hostname=127.0.0.1",
                                                f"--port={port}", "--registry=in_memory"], directory)
        env, exec_flags = role_accounts(directory), flags_for_exec(programs)
        for i in range(1, agents + 1):
            home, first_port = f"{directory}/agent{i}", 32000 + i * PORTS_PER_AGENT
            ports = ",".join(filter(None, (shared_ports, f"{first_port}-{first_port + PORTS_PER_AGENT - 1}")))
            own = resources or f"{RESOURCES};ports:[{ports}]"
            argv = [f"{programs}/mesos-agent", "--ip=127.0.0.1", f"--port={free_port()}", f"--master=127.0.0.1:{port}",
                    f"--hostname={hostname.replace('%d', str(i))}", f"--attributes={attributes.replace('%d', str(i))}",
                    f"--resources={own}", f"--work_dir={home}/work", f"--runtime_dir={home}/run",
                    f"--fetcher_cache_dir={home}/cache", f"--launcher_dir={launcher_directory(programs)}",
                    "--launcher=posix", "--no-systemd_enable_support", "--no-switch_user", "--http_command_executor",
                    f"--executor_environment_variables={json.dumps(env)}"]
            argv += exec_flags
            self.agents.append(Process(f"mesos-agent{i}", argv, directory, env))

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
