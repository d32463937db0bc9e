// Aurora's types and methods, with the fields that we have added to them. join.py makes api.thrift from this file,
// scheduler.thrift and platform.thrift.

/**
 * The RPC interface of the scheduler: Apache Aurora's names and field ids (its final form), so that its clients
 * and stored data keep working. A number that is missing was used by an older version: never use it again.
 * Comments of the form that begins with two asterisks end up in the API document that the scheduler serves.
 */
namespace py gen.apache.aurora.api

// ---------------------------------------------------------------- enums

enum ResponseCode {
  INVALID_REQUEST = 0,
  OK = 1,
  ERROR = 2,
  WARNING = 3,
  AUTH_FAILED = 4,
  /** The job has an active update. */
  JOB_UPDATING_ERROR = 5,
  /** A temporary failure; retry the request. */
  ERROR_TRANSIENT = 6
}

enum MaintenanceMode {
  NONE = 1,
  SCHEDULED = 2,
  DRAINING = 3,
  DRAINED = 4
}

/** Access to a volume. */
enum Mode {
  RW = 1,
  RO = 2
}

/** What a cron trigger does while the previous run is still active. */
enum CronCollisionPolicy {
  KILL_EXISTING = 0,
  CANCEL_NEW = 1,
  /** Rejected in new jobs; kept for stored jobs, which behave like CANCEL_NEW. */
  RUN_OVERLAP = 2
}

enum ScheduleStatus {
  PENDING = 0,
  STARTING = 1,
  RUNNING = 2,
  FINISHED = 3,
  FAILED = 4,
  KILLED = 5,
  KILLING = 6,
  LOST = 7,
  ASSIGNED = 9,
  INIT = 11,
  RESTARTING = 12,
  PREEMPTING = 13,
  THROTTLED = 16,
  DRAINING = 17,
  PARTITIONED = 18
}

enum JobUpdateStatus {
  ROLLING_FORWARD = 0,
  ROLLING_BACK = 1,
  ROLL_FORWARD_PAUSED = 2,
  ROLL_BACK_PAUSED = 3,
  ROLLED_FORWARD = 4,
  ROLLED_BACK = 5,
  ABORTED = 6,
  ERROR = 7,
  FAILED = 8,
  ROLL_FORWARD_AWAITING_PULSE = 9,
  ROLL_BACK_AWAITING_PULSE = 10
}

enum JobUpdateAction {
  INSTANCE_UPDATED = 1,
  INSTANCE_ROLLED_BACK = 2,
  INSTANCE_UPDATING = 3,
  INSTANCE_ROLLING_BACK = 4,
  INSTANCE_UPDATE_FAILED = 5,
  INSTANCE_ROLLBACK_FAILED = 6
}

enum JobUpdatePulseStatus {
  OK = 1,
  /** The update is complete, unknown or needs no pulses. */
  FINISHED = 2
}

// ---------------------------------------------------------------- hosts

struct Identity {
  2: string user
}

struct Attribute {
  1: string name
  2: set<string> values
}

/** The attributes and maintenance mode of an agent's host. */
struct HostAttributes {
  1: string host
  2: set<Attribute> attributes
  3: optional MaintenanceMode mode
  4: optional string slaveId
  /** Unset until a job with one instance per agent needs it. Not in Aurora. */
  20: optional AgentNumber agentNumber
  /** The agent has made an offer since the records of volumes were last lost, so its idle volumes have records. Not in
   * Aurora. */
  21: optional bool volumesKnown
  /** Set while the host has no agent, and nothing depends on it. Not in Aurora. */
  22: optional HostAbsence absence
}

struct HostStatus {
  1: string host
  2: MaintenanceMode mode
  /** Why the drain of the host cannot stop a task. Only in the response of maintenanceStatus. Not in Aurora. */
  3: optional string waitingFor
}

struct Hosts {
  1: set<string> hostNames
}

// ---------------------------------------------------------------- jobs and tasks

/** The host's attribute has one of these values, or, negated, none of them. */
struct ValueConstraint {
  1: bool negated
  2: set<string> values
}

/** At most this many tasks of the job per value of the attribute. */
struct LimitConstraint {
  1: i32 limit
}

union TaskConstraint {
  1: ValueConstraint value
  2: LimitConstraint limit
}

struct Constraint {
  1: string name
  2: TaskConstraint constraint
}

/** Unused. */
struct Package {
  1: string role
  2: string name
  3: i32 version
}

struct Metadata {
  1: string key
  2: string value
}

struct JobKey {
  1: string role
  2: string environment
  3: string name
}

/** Deprecated, like Lock. */
union LockKey {
  1: JobKey job
}

struct Lock {
  1: LockKey key
  2: string token
  3: string user
  4: i64 timestampMs
  5: optional string message
}

struct InstanceKey {
  1: JobKey jobKey
  2: i32 instanceId
}

struct MesosFetcherURI {
  1: string value
  2: optional bool extract
  3: optional bool cache
  4: optional string outputFile
}

struct ExecutorConfig {
  1: string name
  2: string data (long = "true")
}

struct Volume {
  1: string containerPath
  2: string hostPath
  3: Mode mode
}

struct DockerImage {
  1: string name
  2: string tag
}

struct AppcImage {
  1: string name
  2: string imageId
}

union Image {
  1: DockerImage docker
  2: AppcImage appc
}

struct MesosContainer {
  1: optional Image image
  2: optional list<Volume> volumes
}

struct DockerParameter {
  1: string name
  2: string value
}

struct DockerContainer {
  1: string image
  2: optional list<DockerParameter> parameters
}

union Container {
  1: MesosContainer mesos
  2: DockerContainer docker
}

union Resource {
  1: double numCpus
  2: i64 ramMb
  3: i64 diskMb
  4: string namedPort
  5: i64 numGpus
  /** Of Aurora 0.23 to 0.27. Kept in stored tasks, but not allocated, and rejected in new jobs. */
  6: i64 ipAddr
}

/** What happens to a task whose agent is unreachable. */
struct PartitionPolicy {
  1: bool reschedule
  2: optional i64 delaySecs
}

struct PercentageSlaPolicy {
  1: double percentage
  2: i64 durationSecs
}

struct CountSlaPolicy {
  1: i64 count
  2: i64 durationSecs
}

struct CoordinatorSlaPolicy {
  1: string coordinatorUrl
  2: string statusKey
}

union SlaPolicy {
  1: PercentageSlaPolicy percentageSlaPolicy
  2: CountSlaPolicy countSlaPolicy
  3: CoordinatorSlaPolicy coordinatorSlaPolicy
}

/** What one instance of a job runs. */
struct TaskConfig {
  28: JobKey job
  17: Identity owner
  7: bool isService
  11: i32 priority
  /** Failures after which a task is not started again; -1: no limit. */
  13: i32 maxTaskFailures
  /** Derived from the tier. */
  18: optional bool production
  30: optional string tier
  32: set<Resource> resources
  20: set<Constraint> constraints
  33: optional set<MesosFetcherURI> mesosFetcherUris
  22: optional map<string, string> taskLinks
  23: optional string contactEmail
  25: optional ExecutorConfig executorConfig
  27: optional set<Metadata> metadata
  34: optional PartitionPolicy partitionPolicy
  35: optional SlaPolicy slaPolicy
  29: Container container = {"mesos": {}}
}

struct ResourceAggregate {
  4: set<Resource> resources
}

struct JobConfiguration {
  9: JobKey key
  7: Identity owner
  4: optional string cronSchedule
  5: CronCollisionPolicy cronCollisionPolicy
  6: TaskConfig taskConfig
  8: i32 instanceCount
}

struct JobStats {
  1: i32 activeTaskCount
  2: i32 finishedTaskCount
  3: i32 failedTaskCount
  4: i32 pendingTaskCount
}

struct JobSummary {
  1: JobConfiguration job
  2: JobStats stats
  3: optional i64 nextCronRunMs
  /** STOPPED for a job that stopJob has stopped; otherwise unset. Not in Aurora. */
  20: optional JobReason reasonCode
  /** Only in /api/v1: those of stats.finishedTaskCount that were killed. Unset if there are none. */
  140: optional KilledTasks killedTasks
  /** Only in /api/v1: the schedule to which a stopped cron job returns. */
  141: optional string stoppedSchedule
}

/** A range that includes first and last. */
struct Range {
  1: i32 first
  2: i32 last
}

struct ConfigGroup {
  1: TaskConfig config
  3: set<Range> instances
}

struct ConfigSummary {
  1: JobKey key
  2: set<ConfigGroup> groups
}

struct TaskEvent {
  /** Milliseconds since the epoch. */
  1: i64 timestamp
  2: ScheduleStatus status
  3: optional string message
  /** Host name of the scheduler that recorded the event. */
  4: optional string scheduler
  /** Only in the replicated log and in backups, never in a response. Not in Aurora, which skips it. */
  100: optional TaskEventFacts facts
}

/** A task and where it runs; this is also what executors are given. */
struct AssignedTask {
  1: string taskId
  2: string slaveId
  3: string slaveHost
  4: TaskConfig task
  5: map<string, i32> assignedPorts
  6: i32 instanceId
  /** Only in the replicated log, in place of `task`: the id of a task with the same config. Empty: its own id. */
  100: optional string configOf
}

struct ScheduledTask {
  1: AssignedTask assignedTask
  2: ScheduleStatus status
  3: i32 failureCount
  6: i32 timesPartitioned
  /** Oldest first. */
  4: list<TaskEvent> taskEvents
  /** The task that this one replaced. */
  5: string ancestorId
}

/** All given filters must match; an empty set is no filter. */
struct TaskQuery {
  14: optional string role
  9: optional string environment
  2: optional string jobName
  4: optional set<string> taskIds
  5: optional set<ScheduleStatus> statuses
  7: optional set<i32> instanceIds
  10: optional set<string> slaveHosts
  11: optional set<JobKey> jobKeys
  12: optional i32 offset
  13: optional i32 limit
}

struct RoleSummary {
  1: string role
  2: i32 jobCount
  3: i32 cronJobCount
}

struct PendingReason {
  1: string taskId
  2: string reason
}

// ---------------------------------------------------------------- job updates

struct JobUpdateKey {
  1: JobKey job
  2: string id
}

/** A new instance is started as soon as one is done. */
struct QueueJobUpdateStrategy {
  1: i32 groupSize
}

/** A batch is started when all of the previous one are done. */
struct BatchJobUpdateStrategy {
  1: i32 groupSize
  2: bool autopauseAfterBatch
}

/** Batches of different sizes; the last size is repeated. */
struct VariableBatchJobUpdateStrategy {
  1: list<i32> groupSizes
  2: bool autopauseAfterBatch
}

union JobUpdateStrategy {
  1: QueueJobUpdateStrategy queueStrategy
  2: BatchJobUpdateStrategy batchStrategy
  3: VariableBatchJobUpdateStrategy varBatchStrategy
}

struct JobUpdateSettings {
  /** Deprecated: see updateStrategy. */
  1: i32 updateGroupSize
  2: i32 maxPerInstanceFailures
  3: i32 maxFailedInstances
  5: i32 minWaitInInstanceRunningMs
  6: bool rollbackOnFailure
  7: set<Range> updateOnlyTheseInstances
  /** Deprecated: see updateStrategy. */
  8: bool waitForBatchCompletion
  9: optional i32 blockIfNoPulsesAfterMs
  10: optional bool slaAware
  11: optional JobUpdateStrategy updateStrategy
}

struct JobUpdateEvent {
  1: JobUpdateStatus status
  2: i64 timestampMs
  3: optional string user
  4: optional string message
  /** Holds from this event on. Never set by startJobUpdate. Not in Aurora. */
  100: optional WhenBlocked whenBlocked
  /** In the first event; unset: by a restart. Not in Aurora. */
  101: optional UpdateManner manner
  /** Only in updates with canaries. Not in Aurora. */
  102: optional UpdateEventNote note
}

struct JobInstanceUpdateEvent {
  1: i32 instanceId
  2: i64 timestampMs
  3: JobUpdateAction action
  4: optional string message
  /** Only in the replicated log and in backups, never in a response. Not in Aurora, which skips it. */
  100: optional UpdateEventNote note
}

struct InstanceTaskConfig {
  1: TaskConfig task
  2: set<Range> instances
}

struct JobUpdateState {
  1: JobUpdateStatus status
  2: i64 createdTimestampMs
  3: i64 lastModifiedTimestampMs
}

struct JobUpdateSummary {
  5: JobUpdateKey key
  3: string user
  4: JobUpdateState state
  6: optional set<Metadata> metadata
}

struct JobUpdateInstructions {
  1: set<InstanceTaskConfig> initialState
  2: InstanceTaskConfig desiredState
  3: JobUpdateSettings settings
}

struct JobUpdate {
  1: JobUpdateSummary summary
  2: JobUpdateInstructions instructions
}

struct JobUpdateDetails {
  1: JobUpdate update
  2: list<JobUpdateEvent> updateEvents
  3: list<JobInstanceUpdateEvent> instanceEvents
  /** What an active update is waiting for. Only in responses of the leader. Not in Aurora. */
  4: optional string waitingFor
}

struct JobUpdateRequest {
  1: TaskConfig taskConfig
  2: i32 instanceCount
  3: JobUpdateSettings settings
  4: optional set<Metadata> metadata
}

/** All given filters must match. */
struct JobUpdateQuery {
  2: string role
  8: JobUpdateKey key
  3: JobKey jobKey
  4: string user
  5: set<JobUpdateStatus> updateStatuses
  6: i32 offset
  7: i32 limit
}

// ---------------------------------------------------------------- administration

struct InstanceKeys {
  1: list<InstanceKey> instances
}

/** Kept in storage while a host is being drained. */
struct HostMaintenanceRequest {
  1: string host
  2: SlaPolicy defaultSlaPolicy
  3: i64 timeoutSecs
  4: i64 createdTimestampMs
  /** By default WAIT, until the timeout. Not in Aurora. */
  100: optional WhenBlocked whenBlocked
  /** The instances that may stop without a successor, because the user has agreed to that. Not in Aurora. */
  140: optional InstanceKeys consented
}

struct ExplicitReconciliationSettings {
  1: optional i32 batchSize
}

struct TierConfig {
  1: string name
  2: map<string, string> settings
}

// ---------------------------------------------------------------- replies

struct ServerInfo {
  1: string clusterName
  3: string statsUrlPrefix
}

struct PopulateJobResult {
  2: TaskConfig taskConfig
}

struct ScheduleStatusResult {
  1: list<ScheduledTask> tasks
}

struct GetJobsResult {
  1: set<JobConfiguration> configs
}

struct GetQuotaResult {
  1: ResourceAggregate quota
  2: optional ResourceAggregate prodSharedConsumption
  3: optional ResourceAggregate nonProdSharedConsumption
  4: optional ResourceAggregate prodDedicatedConsumption
  5: optional ResourceAggregate nonProdDedicatedConsumption
}

struct ListBackupsResult {
  1: set<string> backups
}

struct StartMaintenanceResult {
  1: set<HostStatus> statuses
}

struct DrainHostsResult {
  1: set<HostStatus> statuses
}

struct QueryRecoveryResult {
  1: set<ScheduledTask> tasks
}

struct MaintenanceStatusResult {
  1: set<HostStatus> statuses
}

struct EndMaintenanceResult {
  1: set<HostStatus> statuses
}

struct RoleSummaryResult {
  1: set<RoleSummary> summaries
}

struct JobSummaryResult {
  1: set<JobSummary> summaries
}

struct ConfigSummaryResult {
  1: ConfigSummary summary
}

struct GetPendingReasonResult {
  1: set<PendingReason> reasons
}

struct StartJobUpdateResult {
  1: JobUpdateKey key
  2: optional JobUpdateSummary updateSummary
}

struct GetJobUpdateSummariesResult {
  1: list<JobUpdateSummary> updateSummaries
}

struct GetJobUpdateDetailsResult {
  1: JobUpdateDetails details
  2: list<JobUpdateDetails> detailsList
}

struct PulseJobUpdateResult {
  1: JobUpdatePulseStatus status
}

struct GetJobUpdateDiffResult {
  1: set<ConfigGroup> add
  2: set<ConfigGroup> remove
  3: set<ConfigGroup> update
  4: set<ConfigGroup> unchanged
}

struct GetTierConfigResult {
  1: string defaultTierName
  2: set<TierConfig> tiers
}

union Result {
  1: PopulateJobResult populateJobResult
  3: ScheduleStatusResult scheduleStatusResult
  4: GetJobsResult getJobsResult
  5: GetQuotaResult getQuotaResult
  6: ListBackupsResult listBackupsResult
  7: StartMaintenanceResult startMaintenanceResult
  8: DrainHostsResult drainHostsResult
  9: QueryRecoveryResult queryRecoveryResult
  10: MaintenanceStatusResult maintenanceStatusResult
  11: EndMaintenanceResult endMaintenanceResult
  17: RoleSummaryResult roleSummaryResult
  18: JobSummaryResult jobSummaryResult
  20: ConfigSummaryResult configSummaryResult
  21: GetPendingReasonResult getPendingReasonResult
  22: StartJobUpdateResult startJobUpdateResult
  23: GetJobUpdateSummariesResult getJobUpdateSummariesResult
  24: GetJobUpdateDetailsResult getJobUpdateDetailsResult
  25: PulseJobUpdateResult pulseJobUpdateResult
  26: GetJobUpdateDiffResult getJobUpdateDiffResult
  27: GetTierConfigResult getTierConfigResult
}

struct ResponseDetail {
  1: string message
}

/** The response of every method. */
struct Response {
  1: ResponseCode responseCode
  5: ServerInfo serverInfo
  /** Set where the method has a result. */
  3: optional Result result
  6: list<ResponseDetail> details
  /** In /api/v1 if the call is about one job: it changes with the job's configuration. Not in Aurora. */
  7: optional string revision
  /** Set if a standby served the request. Not in Aurora. */
  8: optional Lag lag
  /** From a dry run of a method that has a plan, and from planRelease. Not in Aurora. */
  140: optional Plan plan
}

// ---------------------------------------------------------------- services

service ReadOnlyScheduler {
  /** Jobs and cron jobs of each role, counted. */
  Response getRoleSummary()
  /** The jobs of a role, or all, with the number of tasks by state. `job` selects just that one. */
  Response getJobSummary(1: string role, 100: JobKey job)
  /** The tasks that match a query, with their configs and events. */
  Response getTasksStatus(1: TaskQuery query)
  /** As getTasksStatus, without the executors' data. */
  Response getTasksWithoutConfigs(1: TaskQuery query)
  /** Why pending tasks do not run. */
  Response getPendingReason(1: TaskQuery query)
  /** The configs of a job's active tasks and which instances have which. */
  Response getConfigSummary(1: JobKey job)
  /** The jobs of a role, or all. `job` selects just that one, and `withoutConfigs` omits each taskConfig. */
  Response getJobs(1: string ownerRole, 100: JobKey job, 101: bool withoutConfigs)
  /** The quota of a role, and what it uses. */
  Response getQuota(1: string ownerRole)
  /** Checks a job and returns its task config with all defaults filled in; nothing is started. */
  Response populateJobConfig(1: JobConfiguration description)
  /** Job updates that match a query, without their events. */
  Response getJobUpdateSummaries(1: JobUpdateQuery jobUpdateQuery)
  /** Job updates with their instructions and events. */
  Response getJobUpdateDetails(1: JobUpdateKey key, 2: JobUpdateQuery query)
  /** What an update would change. */
  Response getJobUpdateDiff(1: JobUpdateRequest request)
  /** The tiers. */
  Response getTierConfigs()
}

service AuroraSchedulerManager extends ReadOnlyScheduler {
  /** Creates a job and starts its instances. */
  Response createJob(1: JobConfiguration description)
  /** Creates or replaces a cron job. */
  Response scheduleCronJob(1: JobConfiguration description)
  /** Removes a cron job; running tasks stay. */
  Response descheduleCronJob(4: JobKey job)
  /** Triggers a cron job now. */
  Response startCronJob(4: JobKey job)
  /** Restarts the given instances of a job. */
  Response restartShards(5: JobKey job, 3: set<i32> shardIds)
  /** Kills all instances of a job, or the given ones. */
  Response killTasks(4: JobKey job, 5: set<i32> instances, 6: string message)
  /** Adds copies of an active instance. */
  Response addInstances(3: InstanceKey key, 4: i32 count)
  /** Replaces a cron job; running tasks stay. */
  Response replaceCronTemplate(1: JobConfiguration config)
  /** Starts a rolling update of a job. */
  Response startJobUpdate(1: JobUpdateRequest request, 3: string message)
  /** Pauses an update. */
  Response pauseJobUpdate(1: JobUpdateKey key, 3: string message)
  /** Continues an update that is paused. */
  Response resumeJobUpdate(1: JobUpdateKey key, 3: string message, 100: bool evenIfBlocked)
  /** Aborts an update without rolling it back. */
  Response abortJobUpdate(1: JobUpdateKey key, 3: string message)
  /** Rolls back an active update. */
  Response rollbackJobUpdate(1: JobUpdateKey key, 2: string message, 100: bool evenIfBlocked)
  /** Sends a heartbeat to an update that requires pulses. */
  Response pulseJobUpdate(1: JobUpdateKey key)
}

service AuroraAdmin extends AuroraSchedulerManager {
  /** Sets the quota for the production jobs of a role. */
  Response setQuota(1: string ownerRole, 2: ResourceAggregate quota)
  /** Sets the state of a task, regardless of its state in Mesos. */
  Response forceTaskState(1: string taskId, 2: ScheduleStatus status)
  /** Writes a backup. In /api/v1, the response names it, and a failure is an error. */
  Response performBackup()
  /** The names of the backups. */
  Response listBackups()
  /** Loads a backup, so that it can be inspected and edited before it is restored. */
  Response stageRecovery(1: string backupId)
  /** Tasks of the loaded backup. */
  Response queryRecovery(1: TaskQuery query)
  /** Deletes tasks of the loaded backup. */
  Response deleteRecoveryTasks(1: TaskQuery query)
  /** Saves the current state to a file and replaces it with the loaded backup; the scheduler then exits. */
  Response commitRecovery()
  /** Discards the loaded backup. */
  Response unloadRecovery()
  /** New tasks avoid these hosts if they can. */
  Response startMaintenance(1: Hosts hosts)
  /** Moves all tasks away from these hosts. */
  Response drainHosts(1: Hosts hosts)
  /** The maintenance mode of these hosts. */
  Response maintenanceStatus(1: Hosts hosts)
  /** Returns these hosts to service. */
  Response endMaintenance(1: Hosts hosts)
  /** Moves all tasks away from these hosts, as far as the SLA policies of the jobs allow. */
  Response slaDrainHosts(1: Hosts hosts, 2: SlaPolicy defaultSlaPolicy, 3: i64 timeoutSecs, 100: bool evenIfBlocked)
  /** Writes a snapshot to the replicated log. */
  Response snapshot()
  /** Asks Mesos for the state of all known tasks. */
  Response triggerExplicitTaskReconciliation(1: ExplicitReconciliationSettings settings)
  /** Asks Mesos for the state of all tasks that it knows. */
  Response triggerImplicitTaskReconciliation()
  /** Deletes terminal tasks from the history. */
  Response pruneTasks(1: TaskQuery query)
}
