// Names and addresses of jobs, instances and updates.
export const jobName = (k) => `${k.role}/${k.environment}/${k.name}`;
export const sameJob = (a, b) => a.role === b.role && a.environment === b.environment && a.name === b.name;
export const jobKey = ({ role, environment, name }) => ({ role, environment, name });
export const isProduction = (k) => k.environment.startsWith("prod"); // as in `aurora status`

const path = (...parts) => "/scheduler/" + parts.map(encodeURIComponent).join("/");

export const roleUrl = (role) => path(role);
export const jobUrl = (k) => path(k.role, k.environment, k.name);
export const instanceUrl = (k, instance) => path(k.role, k.environment, k.name, instance);
export const taskUrl = (k, taskId) => path(k.role, k.environment, k.name, "task", taskId);
export const updateUrl = (k, id) => path(k.role, k.environment, k.name, "update", id);
export const changeUrl = (k) => `/scheduler?view=submit&job=${encodeURIComponent(jobName(k))}`;
export const agentUrl = (host) => `/scheduler?view=agents&host=${encodeURIComponent(host)}`;
