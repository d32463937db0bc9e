// What the pages need to know about an agent's resources.

interface Agent {
    total?: { cpus: number };
}

/** UNLIMITED_CPUS of core/launch/agent_facts.h. */
const UNLIMITED_CPUS = 1_000_000;

/** Whether `cpus` is only a weight on the agent, as on one server. Its memory then tells how full it is. */
export const hasUnlimitedCpus = (agent: Agent): boolean => (agent.total?.cpus ?? 0) >= UNLIMITED_CPUS;
