"""Nomad servers on loopback, to measure beside. They have default settings, no clients, and contact no other host."""
import json
from pathlib import Path

from cluster import Process, free_port, wait_until
from table import get


class Server(Process):
    def __init__(self, program, directory, number):
        self.ports = {name: free_port() for name in ("http", "rpc", "serf")}
        self.config = Path(directory, f"nomad{number}.json")
        super().__init__(f"nomad{number}", [program, "agent", "-config", str(self.config)], directory,
                         {"HOME": directory, "CHECKPOINT_DISABLE": "1"})

    def start(self, group):
        peers = [f"127.0.0.1:{s.ports['serf']}" for s in group]
        self.config.write_text(json.dumps({
            "name": self.name, "data_dir": f"{self.dir}/{self.name}", "bind_addr": "127.0.0.1", "ports": self.ports,
            "advertise": {name: f"127.0.0.1:{port}" for name, port in self.ports.items()},
            "disable_update_check": True,
            "consul": {"address": f"127.0.0.1:{free_port()}", "auto_advertise": False, "server_auto_join": False,
                       "client_auto_join": False},
            "server": {"enabled": True, "bootstrap_expect": len(group),
                       "server_join": {"retry_join": peers, "retry_interval": "1s"}}}))
        self.spawn()

    def get(self, path):
        return json.loads(get(self.ports["http"], path))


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
