"""Users, jobs and clients for the tests of docs/security.md."""
import base64
import http.server
import json
import os
import pathlib
import re
import ssl
import subprocess
import threading

from cluster import wait_until
from command_line import run_aurora

DEADLINE_S = 60
ROOT = pathlib.Path(__file__).resolve().parents[2]
MANUAL = (ROOT / "docs/reference/access.md").read_text()
USERS = """[users]
root = pw-root, admin
owner = pw-owner, www
reader = pw-reader, reader
deployer = pw-deployer, deployer
stranger = pw-stranger, ads
[roles]
admin = *
www = thrift.AuroraSchedulerManager:*:www
reader = thrift.AuroraSchedulerManager:readJob:www:prod
deployer = thrift.AuroraSchedulerManager:startJobUpdate:www
ads = thrift.AuroraSchedulerManager:*:ads, thrift.AuroraSchedulerManager:killTasks
"""


def manual_block(language, number=0):
    """A code block of that language in the reference on access control."""
    return re.findall(f"```{language}\n(.*?)```", MANUAL, re.S)[number]


def write(directory, name, text):
    path = pathlib.Path(directory, name)
    path.write_text(text, encoding="utf-8")
    return str(path)


def login(user, password=None):
    text = f"{user}:{password or 'pw-' + str(user)}"
    return {"Authorization": "Basic " + base64.b64encode(text.encode()).decode()} if user else {}


def require_logins(cluster, *flags, users=USERS):
    """Turns authentication on. The cluster's own probes log in as root."""
    ini = write(cluster.dir, "shiro.ini", users)
    for s in cluster.schedulers:
        s.argv += ["-http_authentication_mechanism=BASIC", f"-shiro_ini_path={ini}", *flags]
        s.get = lambda path, s=s: s.request("GET", path, headers=login("root"))[2]
        s.rpc = lambda method, s=s, **args: json.loads(
            s.request("POST", f"/api/v1/{method}", json.dumps(args), login("root"))[2])


def job(name, role="www", command="sleep 1000", instances=1, cpus=0.01, **more):
    key = {"role": role, "environment": "prod", "name": name}
    task = {"job": key, "resources": [{"numCpus": cpus}, {"ramMb": 16}, {"diskMb": 16}],
            "executorConfig": {"name": "CommandExecutor", "data": command}, **more}
    return {"key": key, "instanceCount": instances, "taskConfig": task}


def update_request(description):
    return {"taskConfig": description["taskConfig"] | {"isService": True}, "instanceCount": 1,
            "settings": {"updateGroupSize": 1, "blockIfNoPulsesAfterMs": 600000}}


def usual_arguments(method, description):
    """Arguments that name this job, for an entry of GET /api/v1."""
    key = description["key"]
    values = {"job": key, "description": description, "config": description, "request": update_request(description),
              "key": {"job": key, "id": "none"}, "query": {"role": key["role"]}, "ownerRole": key["role"]}
    if "Secret" in method["name"]:
        values |= {"role": key["role"], "name": "db"}
    if method["name"] == "copySecrets":
        values |= {"source": "test", "environment": key["environment"]}
    if method["name"] in ("applyJob", "planJob"):
        values["request"] = {"description": description}
    values["application"] = key
    if method["name"] in ("startRelease", "planRelease"):
        values["request"] = {"application": key, "jobs": [{"description": description}]}
    if method["name"] in ("getJobs", "getJobSummary", "listApplications"):
        del values["job"]
    if method["name"] == "getJobReports":
        values |= {"jobs": [key], "tasks": "ALL"}
    if method["name"] == "renewCertificate":
        values["host"] = "example.com"
    if method["name"] == "addInstances":
        values["key"] = {"jobKey": key, "instanceId": 0}
    if method["name"] == "getAddressState":
        values["request"] = {"machine": {"name": "agent"}}
    if method["name"] == "getEdgeState":
        values["request"] = {"edge": {"name": "edge", "httpPort": 80, "httpsPort": 443}, "leaves": True}
    return {name: values[name] for name in method["arguments"] if name in values}


def succeed(cluster, method, **args):
    response = cluster.rpc(method, **args)
    assert response["responseCode"] == "OK", response
    return response


def run_job(cluster, description):
    """Returns the id of the job's task, once that runs."""
    succeed(cluster, "createJob", description=description)
    tasks = wait_until(lambda: cluster.tasks(jobKeys=[description["key"]], statuses=["RUNNING"]), DEADLINE_S)
    return tasks[0]["assignedTask"]["taskId"]


def aurora(cluster, line, url=None, user=None, output=subprocess.PIPE, **env):
    hosts = ["127.0.0.1", "127.0.0.2", "127.0.0.3"] if user else []
    write(cluster.dir, ".netrc", "".join(f"machine {host} login {user} password pw-{user}\n" for host in hosts))
    env |= {"HOME": cluster.dir, "AURORA_CONFIG_ROOT": cluster.dir, "PATH": f"{cluster.dir}:{os.environ['PATH']}",
            "AURORA_URL": url or f"http://127.0.0.1:{cluster.scheduler.http_port}", "ASAN_OPTIONS": "detect_leaks=0"}
    return run_aurora(*line.split(), env=env, status=None, build=cluster.build, stdout=output, stderr=subprocess.STDOUT,
                      encoding="utf-8", timeout=DEADLINE_S)


def recording_server(test, status, location=None, certificate=None):
    """Starts a server that responds with this status. Returns its URL and the Authorization headers that it gets."""
    logins = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            logins.append(self.headers["Authorization"])
            self.send_response_only(status)
            self.send_header("Content-Length", "0")
            self.send_header(*(("Location", location + self.path) if location else ("WWW-Authenticate", "Basic")))
            self.end_headers()

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    if certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*certificate)
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
    test.addCleanup(server.server_close)
    test.addCleanup(server.shutdown)
    return f"{'https' if certificate else 'http'}://127.0.0.1:{server.server_port}", logins
