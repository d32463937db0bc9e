"""Placement quality: the most instances of one job on one agent, against the least that is possible."""
import collections
import math


def placement_quality(c, names, agents):
    """Describes the worst of these jobs of the role www. All agents must be eligible and large enough."""
    results = []
    for name in names:
        query = {"jobKeys": [{"role": "www", "environment": "prod", "name": name}], "statuses": ["RUNNING"]}
        tasks = c.rpc("getTasksWithoutConfigs", query=query)["result"]["scheduleStatusResult"]["tasks"]
        per_agent = collections.Counter(t["assignedTask"]["slaveId"] for t in tasks)
        results.append((max(per_agent.values()), math.ceil(len(tasks) / agents)))
    most, least = max(results, key=lambda r: r[0] / r[1])
    return f"at most {most} of a job on a host (least possible: {least})"
