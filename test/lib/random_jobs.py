"""Random valid job files in the short format."""

# A scheduler with these flags accepts all of them, given quota.
FLAGS = ["-enable_mesos_fetcher=true", "-allow_container_volumes=true", "-allow_gpu_resource=true",
         "-allowed_container_types=MESOS,DOCKER", "-allow_docker_parameters=true", "-sla_aware_kill_non_prod=true",
         "-min_required_instances_for_sla_check=1"]
WORDS = ["a", "two words", 'say "hi"', "back\\slash", "é😀", "line\nbreak", "// # /* ,]", "<b>&", "{ a; }", "1.10"]


def some_of(rng, **choices):
    """About half of the fields, each with one of its values."""
    return {name: rng.choice(values) for name, values in choices.items() if rng.random() < 0.5}


def released_job(rng, key):
    """Has only the fields and spellings of release d9c16ad."""
    durations = [7, 0.25, "300ms", "1.1s", "2m", "3 min", "0.1h"]
    sizes = [17, "33", "64 MB", "1gb", "0.3 GB"]
    check = rng.choice([{}, {"path": "/é<"}, {"port": 8080}, {"path": "/", "port": "http"}, {"command": 'test "a"'}])
    check |= some_of(rng, every=durations, timeout=durations, grace=durations, failures=[0, 5])
    where = {"per host": [1, 3], "rack": ["a", ["b", "a"], 1], "not zone": ["x", ["x", "y"]], "ssd": [True]}
    job = {"job": key, "command": rng.choice(WORDS), "ports": rng.choice(["http", ["z-1", "http", "health"]])}
    job |= some_of(rng, env=[some_of(rng, Z=WORDS, A=[4, True, ""], M=WORDS)], health=[check], stop=durations,
                   fetch=["file:///a.sh", ["file:///b", "file:///a"], []], instances=[1, 3], cpus=[1, 0.25, 1 / 3],
                   ram=sizes, disk=sizes, gpus=[0, 1], where=[some_of(rng, **where)], priority=[-2, 9], contact=WORDS,
                   tier=["preferred", "preemptible"], links=[some_of(rng, b=WORDS, a=WORDS)],
                   metadata=[some_of(rng, v=[1.5, *WORDS], a=WORDS)],
                   update=[some_of(rng, batch=[2], watch=durations, failures=[1])])
    return job | rng.choice([{}, {}, {"service": False}, {"cron": "0 3 29 2 *", **some_of(rng, overlap=["skip"])}])


def any_job(rng, key):
    job = released_job(rng, key) | {"instances": rng.choice([2, 3])}
    job |= some_of(rng, fetch=["file:///a.tgz?b", [{"url": "file:///a.zip", "extract": False, "cache": True}]],
                   placement=["pack", "spread_racks"], prefer=[{"not rack": ["b", "a"], "disk": "ssd"}], owner=["ops"],
                   sla=[{"count": 1}, {"percentage": 33.3, "duration": "1m"}, {"coordinator": "http://127.0.0.1:9/"}],
                   partition=[{}, {"reschedule": False}, {"delay": "1m30s"}], retries=[0, 4, "unlimited"],
                   shutdown_delay=[0, "1500ms"], max_unavailable=[1, "50%"])
    if "cron" in job:
        job["cron"] = rng.choice(["@yearly", "0 3 * 2 7", "0 3 * feb SAT-SUN "])
    if "command" in job.get("health", {}):
        return job
    return job | rng.choice([some_of(rng, image=["a", "h:1/a:2", {"appc": "a", "id": "b"}], volumes=["/b:c:ro"]),
                             {"docker": {"image": "a", **some_of(rng, parameters=[["l=2", "l=1"]])}}])


def shuffled(rng, value):
    """The same value with the keys of every object in another order."""
    if not isinstance(value, dict):
        return value
    return {name: shuffled(rng, value[name]) for name in rng.sample(list(value), len(value))}


def extended_job(rng, key):
    """Has fields that need 0.3, on top of any others."""
    job = any_job(rng, key)
    process = {"args": [WORDS, "%port:http%"], "entrypoint": [["/a", "%job%"]]}
    files = {"a b": [{"text": word} for word in WORDS], "d/e": [{"text": "%host%", "template": True, "mode": "600"}]}
    sidecar = some_of(rng, env=[{"B": "1", "A": 2}], cpus=[0.3, 1 / 3], ram=[8], secrets=[{"Z": "z", "Y": "y"}],
                      health=[{"path": "/"}, {"command": "true", "every": 2}])
    job |= some_of(rng, secrets=[{"A": "b"}], limits=[{"cpus": 2}, {"ram": "2 GB", "cpus": 1.5}], ports=[
        {"http": {"host": 31050}, "z": {"protocol": "udp"}, "a": {}}, {"http": {"container": 8080}}])
    job["files"] = {"z": {"text": ""}} | some_of(rng, **files)
    if "docker" not in job:
        job |= some_of(rng, sidecars=[{"t": {"command": "y"} | sidecar, "s": {"image": "b"} | some_of(rng, **process)}])
    if ("docker" in job or "image" in job) and rng.random() < 0.5:
        del job["command"]
        job |= some_of(rng, **process)
        job["files"]["z"]["mount"] = "/etc/z"
    return job
