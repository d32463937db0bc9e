"""Pairs of large collections in which each member of one could cause a walk through the other."""
import time
from collections.abc import Callable

import costs
from cluster import wait_until
from cost_cases import job

SERVICE = {"isService": True, "tier": "preferred"}
VOLUME = [{"key": "aurora.data.size_mb", "value": "1"}]
PER_AGENT = [{"key": "aurora.per_agent", "value": "true"}]
VOLUMES_PER_AGENT = 10
VOLUMES_PER_JOB = 50
PER_AGENT_JOBS = 3
REST_SECS = 5
ONE_JOB = "a limit constraint"


def wait_for_tasks(c: costs.MeteredCluster, state: str, count: int) -> None:
    wait_until(lambda: c.scheduler.var(f"task_store_{state}") == count, 300, 0.2, f"{count} tasks are {state}")


def set_quota(c: costs.MeteredCluster, tasks: int) -> None:
    resources = [{"numCpus": tasks / 100}, {"ramMb": 10**8}, {"diskMb": 10**8}]
    c.call_all([("setQuota", {"ownerRole": "www", "quota": {"resources": resources}})])


def add_agents(c: costs.MeteredCluster, n: int) -> None:
    offers = c.scheduler.var("scheduler_resource_offers")
    c.master.post("/control/agents/add", {"n": n})
    wait_until(lambda: c.scheduler.var("scheduler_resource_offers") >= offers + n, 120, 0.2, "the new agents offer")


def host_names(volumes: int) -> dict[str, list[str]]:
    return {"hostNames": [f"host-{i + 1}" for i in range(volumes // VOLUMES_PER_AGENT)]}


def per_agent_jobs(c: costs.MeteredCluster, volumes: int) -> None:
    """The quota covers only the first half of the agents, so the scheduler keeps checking it for the others."""
    agents = volumes // VOLUMES_PER_AGENT
    set_quota(c, volumes + PER_AGENT_JOBS * agents)
    c.call_all([("createJob", {"description": job(costs.key(f"daemon{i}"), 1, metadata=PER_AGENT, **SERVICE)})
                for i in range(PER_AGENT_JOBS)])
    wait_for_tasks(c, "RUNNING", volumes + PER_AGENT_JOBS * agents)
    add_agents(c, agents)


def offers_elsewhere(c: costs.MeteredCluster, volumes: int) -> None:
    """All volumes wait for drained agents, while other agents make offers and run tasks."""
    c.call_all([("drainHosts", {"hosts": host_names(volumes)})])
    wait_for_tasks(c, "PENDING", volumes)
    add_agents(c, volumes // VOLUMES_PER_AGENT)
    c.call_all([("createJob", {"description": job(costs.key(f"other{i}"), 10)}) for i in range(volumes // 10)])
    wait_for_tasks(c, "RUNNING", volumes)


def waiting_tasks(c: costs.MeteredCluster, volumes: int) -> None:
    """All instances return to their agents at the same time, for which as many other tasks wait."""
    c.call_all([("drainHosts", {"hosts": host_names(volumes)})])
    wait_for_tasks(c, "PENDING", volumes)
    c.call_all([("createJob", {"description": job(costs.key(f"other{i}"), 50)}) for i in range(volumes // 50)])
    c.call_all([("endMaintenance", {"hosts": host_names(volumes)})])
    wait_for_tasks(c, "RUNNING", 2 * volumes)


PAIRS: dict[str, Callable[[costs.MeteredCluster, int], None]] = {
    "per-agent jobs": per_agent_jobs, "offers elsewhere": offers_elsewhere, "waiting tasks": waiting_tasks}


def measure_one_job(build: str, volumes: int, memory_mb: int) -> dict[str, costs.Cost]:
    """The cost of one job with a limit per host, each of whose volumes must take its siblings into account."""
    agents = volumes // VOLUMES_PER_AGENT
    limit = [{"name": "host", "constraint": {"limit": {"limit": VOLUMES_PER_AGENT}}}]
    with costs.MeteredCluster(build, agents, [f"-max_tasks_per_job={volumes}"], memory_mb) as c:
        wait_until(lambda: c.scheduler.var("outstanding_offers") == agents, 120)
        set_quota(c, volumes)
        description = job(costs.key("db"), volumes, metadata=VOLUME, constraints=limit, **SERVICE)
        with c.measure("creating volumes"):
            c.call_all([("createJob", {"description": description})])
            wait_for_tasks(c, "RUNNING", volumes)
        return dict(c.costs)


def measure(build: str, other: str, volumes: int, memory_mb: int) -> dict[str, costs.Cost]:
    """The costs of creating the volumes, of adding the other collection, and of the scheduler at rest with both."""
    if other == ONE_JOB:
        return measure_one_job(build, volumes, memory_mb)
    agents = volumes // VOLUMES_PER_AGENT
    with costs.MeteredCluster(build, agents, memory_mb=memory_mb) as c:
        wait_until(lambda: c.scheduler.var("outstanding_offers") == agents, 120)
        set_quota(c, volumes)
        jobs = [job(costs.key(f"db{i}"), VOLUMES_PER_JOB, metadata=VOLUME, **SERVICE)
                for i in range(volumes // VOLUMES_PER_JOB)]
        with c.measure("creating volumes"):
            c.call_all([("createJob", {"description": description}) for description in jobs])
            wait_for_tasks(c, "RUNNING", volumes)
        with c.measure(f"adding {other}"):
            PAIRS[other](c, volumes)
        with c.measure("at rest"):
            time.sleep(REST_SECS)
        return dict(c.costs)
