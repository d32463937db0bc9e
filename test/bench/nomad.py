"""Nomad servers on loopback, to measure beside. They have default settings, and contact no other host."""
import json
import os
import tempfile
import urllib.request
from pathlib import Path

from cluster import Process, free_port, wait_until
from table import get


class Server(Process):
    def __init__(self, program, directory, number):
        self.ports = {name: free_port() for name in ("http", "rpc", "serf")}
        self.config = Path(directory, f"nomad{number}.json")
        super().__init__(f"nomad{number}", [program, "agent", "-config", str(self.config)], directory,
                         {"HOME": directory, "CHECKPOINT_DISABLE": "1"})

    def start(self, group, **more):
        peers = [f"127.0.0.1:{s.ports['serf']}" for s in group]
        self.config.write_text(json.dumps({
            "name": self.name, "data_dir": f"{self.dir}/{self.name}", "bind_addr": "127.0.0.1", "ports": self.ports,
            "advertise": {name: f"127.0.0.1:{port}" for name, port in self.ports.items()},
            "disable_update_check": True,
            "consul": {"address": f"127.0.0.1:{free_port()}", "auto_advertise": False, "server_auto_join": False,
                       "client_auto_join": False},
            "server": {"enabled": True, "bootstrap_expect": len(group),
                       "server_join": {"retry_join": peers, "retry_interval": "1s"}}, **more}))
        self.spawn()

    def get(self, path):
        return json.loads(get(self.ports["http"], path))

    def term(self):
        """Raft's, which grows with each election."""
        return self.get("/v1/agent/self")["stats"]["raft"]["term"]


class Nomad:
    def __init__(self, program, directory, n):
        self.servers = [Server(program, directory, i) for i in range(n)]

    def __enter__(self):
        for s in self.servers:
            s.start(self.servers)
        return self

    def __exit__(self, *_):
        for s in self.servers:
            s.kill9()

    def leader(self):
        """Waits until all servers vote and have committed the same entries."""
        def find():
            views = [s.get("/v1/agent/self")["stats"]["raft"] for s in self.servers]
            level = all(v["num_peers"] == str(len(views) - 1) and v["commit_index"] == views[0]["commit_index"] != "0"
                        for v in views)
            return level and next((s for s, v in zip(self.servers, views, strict=True) if v["state"] == "Leader"), None)
        return wait_until(find, 120, what="a Nomad server leads")


class Workstation:
    """One Nomad that is both server and client, and runs commands with raw_exec, or containers. It needs root."""
    # The Docker is shared, so Nomad must remove neither images nor the containers of others.
    DRIVERS = {"raw_exec": {"enabled": True},
               "docker": {"gc": [{"image": False, "dangling_containers": [{"enabled": False}]}]}}

    def __init__(self, program, driver="raw_exec"):
        self.driver = driver
        self.directory = tempfile.TemporaryDirectory()
        os.chmod(self.directory.name, 0o755)
        self.server = Server(program, self.directory.name, 0)
        # Its tasks and mounts would outlive it.
        self.server.argv[:0] = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        self.versions = {}

    def __enter__(self):
        # These fingerprinters would ask the metadata services of cloud providers, and Vault.
        options = {"fingerprint.denylist": "env_aws,env_azure,env_digitalocean,env_gce,consul,vault",
                   "driver.allowlist": self.driver}
        self.server.start([self.server], plugin={self.driver: {"config": self.DRIVERS[self.driver]}},
                          client={"enabled": True, "network_interface": "lo", "cpu_total_compute": 64000,
                                  "memory_total_mb": 65536, "gc_max_allocs": 1000, "options": options})
        return self

    def __exit__(self, *_):
        self.server.kill9()
        wait_until(lambda: self.directory.cleanup() is None, 60)

    def deploy(self, name, command, instances, batch, watch_s):
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", command]},
                "Resources": {"CPU": 10, "MemoryMB": 16}, "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}}
        update = {"MaxParallel": batch, "MinHealthyTime": watch_s * 10**9, "HealthCheck": "task_states"}
        group = {"Name": "g", "Count": instances, "EphemeralDisk": {"SizeMB": 10}, "Tasks": [task], "Update": update}
        body = json.dumps({"Job": {"ID": name, "Type": "service", "TaskGroups": [group]}}).encode()
        urllib.request.urlopen(f"http://127.0.0.1:{self.server.ports['http']}/v1/jobs", body, timeout=60).close()
        self.versions[name] = self.versions.get(name, -1) + 1

    def is_idle(self):
        return any(n["Status"] == "ready" and n["Drivers"].get(self.driver, {}).get("Healthy")
                   for n in self.server.get("/v1/nodes"))

    def is_deployed(self, name):
        d = self.server.get(f"/v1/job/{name}/deployment")
        return bool(d) and d["JobVersion"] == self.versions[name] and d["Status"] == "successful"
