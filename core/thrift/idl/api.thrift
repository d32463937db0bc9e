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

/** What happens to an available instance whose successor could not start. */
enum WhenBlocked {
  WAIT = 1,
  PROCEED = 2
}

/** How the tasks of an update get their new configuration. */
enum UpdateManner {
  IN_PLACE = 1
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

/** The instance id that jobs with one instance per agent have on a host. Not in Aurora. */
struct AgentNumber {
  1: i32 value
}

/** A struct, because an unset number is stored as 0. */
struct HostAbsence {
  1: i64 sinceMs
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

/** A struct of its own, because /apibeta shows every number of Aurora's structs, even an unset one. */
struct KilledTasks {
  1: i32 count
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

/** Why the scheduler has stopped a task. */
enum StopCause {
  UPDATE = 1,
  /** An instance of a job with one per agent gets the version of an update that has skipped it. */
  CATCH_UP = 2,
  RESTART = 3,
  UNHEALTHY = 4,
  TRANSFER = 5,
  DRAIN = 6,
  CRON = 7,
  REBALANCE = 8,
  PREEMPTION = 9
}

/** A stop that the scheduler has planned. */
struct PlannedStop {
  1: StopCause cause
  /** With UPDATE. */
  2: optional string updateId
  /** Where room was held for the instance's next task, if that was on another agent or larger. */
  3: optional string successorAgentId
  4: optional string successorHost
  /** With PREEMPTION: the pending task that gets the room, or the running one whose successor does. */
  5: optional string beneficiaryTaskId
}

/** What a task event says besides its status. */
enum TaskEventNote {
  /** In an additional RUNNING event: the result of a health check. */
  HEALTHY = 1,
  UNHEALTHY = 2,
  /** ASSIGNED: the task downloads its secret variables. */
  DOWNLOADS_VARIABLES = 3,
  /** LOST: the task has caused it, not the platform. */
  OWN_FAILURE = 4,
  /** KILLED: the task has outlasted its grace period. */
  FORCED_KILL = 5,
  /** RESTARTING, and the FAILED event that follows. */
  TIME_LIMIT = 6,
  /** THROTTLED: for flapping, or for the job's retry delay. */
  PENALTY = 7,
  RETRY_DELAY = 8
}

/** What the scheduler needs to know of an event later. */
struct TaskEventFacts {
  1: optional TaskEventNote note
  /** With PENALTY and RETRY_DELAY. With commandRuns: from the event until then. */
  2: optional i64 waitMs
  /** In the first event: the task is an extra instance of update.surge. */
  3: optional bool isExtra
  4: optional PlannedStop stop
  /** With PENALTY: the previous task failed on a full disk. The wait is short, and later penalties begin again. */
  15: optional bool followsFullDisk
  /** With ASSIGNED, in a job of an application: the id of the Docker image that the agent has started. */
  16: optional string imageId
  /** With STARTING, in a task group or with an image: its main process runs, while the task awaits a sidecar or a health check. */
  17: optional bool commandRuns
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

/** A reason why some agents cannot run a task. */
struct Obstacle {
  /** As in PendingReason: "Insufficient: CPU". */
  1: string reason
  2: i32 agents
}

struct NearMiss {
  1: string host
  /** The resources or attributes that the agent lacks. */
  2: string missing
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

/** What an event of an update, or of one of its instances, says besides its status or action. */
enum UpdateEventNote {
  CANARY_PAUSE = 1,
  SLA_CHECKING = 2,
  SLA_PASSED = 3,
  /** The instance was unavailable before the update. */
  WAS_UNAVAILABLE = 4,
  /** The instance was skipped, and has not shown whether the version works. */
  AGENT_HAS_LEFT = 5,
  AGENT_IS_FULL = 6,
  CHANGED_IN_PLACE = 7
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

// ---------------------------------------------------------------- tasks without an executor of their own

/** Succeeds if a GET returns a status from 200 to 399. */
struct HttpCheck {
  /** The name of one of the task's ports, or a number. Default: health */
  1: optional string port
  /** Default: / */
  2: optional string path
  /** http or https. Default: http */
  3: optional string scheme
  /** A check with headers follows no redirect. */
  4: optional map<string, string> headers
}

/** Succeeds if the port accepts a connection. */
struct TcpCheck {
  /** As in HttpCheck. */
  1: optional string port
}

/** One of http, tcp, command and arguments. */
struct HealthCheck {
  1: optional HttpCheck http
  2: optional TcpCheck tcp
  /** A shell command, which succeeds if it exits with status 0. */
  3: optional string command
  /** From the start of the task to the first check. Default: 1 */
  4: optional double delaySecs
  /** From one check to the next. Default: 5 */
  5: optional double intervalSecs
  /** A check that takes longer has failed. Default: 5 */
  6: optional double timeoutSecs
  /** From the start of the task: until then failures do not count, unless a check has succeeded before. Default: 15 */
  7: optional double gracePeriodSecs
  /** Failures in a row that are tolerated. Default: 2 */
  8: optional i32 maxConsecutiveFailures
  /** A program and its arguments, which no shell reads. It succeeds as command does. */
  9: optional list<string> arguments
  /** An available instance stays available until this many checks in a row have failed. Default: 1 */
  10: optional i32 unavailableAfter
}

/** More about one of the task's named ports. */
struct PortDetails {
  1: string name
  /** The port on the agent. Default: one that the scheduler chooses */
  2: optional i32 host
  /** The port in a network of the task's own, to which the host port is mapped. */
  3: optional i32 container
  /** tcp or udp. Default: tcp */
  4: optional string protocol
}

/** A file that exists when the task starts. */
struct TaskFile {
  /** Relative to the sandbox. */
  1: string path
  2: string text
  /** Whether placeholders in the text are expanded. */
  3: optional bool isTemplate
  /** An absolute path at which the file also appears in the image. */
  4: optional string mount
  /** Permission bits as a number, such as 420 for rw-r--r--. */
  5: optional i32 mode
}

/** One entry of `env_file`. It has one of its fields. */
struct EnvFile {
  /** The name of a secret with NAME=value lines. */
  1: optional string secret
  /** The variables of a file that the client has read. */
  2: optional map<string, string> values
}

/** A further process of an instance. It has a command, an image, or both. */
struct Sidecar {
  1: string name
  2: optional string command
  /** A Docker image as name:tag, which the Mesos containerizer runs. */
  3: optional string image
  4: optional list<string> arguments
  5: optional list<string> entrypoint
  6: optional map<string, string> environment
  /** The name of a secret for each variable. */
  7: optional map<string, string> secrets
  /** A part of TaskConfig.resources, like ramMb. */
  8: double cpus
  9: i64 ramMb
  10: optional HealthCheck healthCheck
  11: optional map<string, string> templates
  12: optional list<EnvFile> envFiles
}

/** What the main process may use while its agent has it to spare. */
struct ResourceLimits {
  1: optional double cpus
  2: optional i64 ramMb
}

/** The task starts only if a fetched file has this checksum. */
struct FetchChecksum {
  /** The value of one of TaskConfig.mesosFetcherUris. */
  1: string url
  /** 64 lowercase hexadecimal digits. */
  2: string sha256
}

/** How the agent logs in to the registries of a task's images. */
struct RegistryLogin {
  /** The name of a secret of the role, whose value is a Docker config.json. */
  1: string secret
}

/** What the executor CommandExecutor runs: ExecutorConfig.data may be this struct as JSON. A task without a command, or
 * with a field after healthCheck, is stored with the executor name CommandExecutorV2. */
struct CommandTask {
  /** A shell command. Without it, the task runs its image's entrypoint. */
  1: string command
  2: optional map<string, string> environment
  /** From SIGTERM to SIGKILL. Default: 5 */
  3: optional double killGraceSecs
  /** The task is RUNNING when its first check has succeeded. */
  4: optional HealthCheck healthCheck
  /** Replaces the image's default arguments. Placeholders are expanded. */
  5: optional list<string> arguments
  /** Replaces the image's entrypoint and its default arguments. Placeholders are expanded. */
  6: optional list<string> entrypoint
  7: optional list<PortDetails> ports
  8: optional list<TaskFile> files
  9: optional list<Sidecar> sidecars
  10: optional ResourceLimits limits
  11: optional list<FetchChecksum> checksums
  /** For the Docker containerizer, whose container has no such field. */
  12: optional list<Volume> volumes
  /** missing or always: when the agent pulls the task's images. Default: missing */
  13: optional string pull
  14: optional RegistryLogin registry
  /** Subdirectories of the persistent volume by name, each with its absolute path in the image. */
  15: optional map<string, string> dataMounts
  /** Shared directories of the role and environment by name, each with its path, which ":ro" may follow. */
  59: optional map<string, string> storage
  /** Variables whose placeholders are expanded, also %secret:NAME%. */
  17: optional map<string, string> templates
  /** Later entries win, and all other variables win over them. */
  18: optional list<EnvFile> envFiles
  /** With Docker: whether process 1 is an init, and not the task's own program. Unset: the command's text decides. */
  19: optional bool dockerInit
}

// ---------------------------------------------------------------- persistent volumes (not in Aurora)

enum VolumeState {
  /** Mesos has been asked for it, and no task has started on it yet. */
  CREATING = 0,
  READY = 1,
  /** It is destroyed when its agent offers it. */
  DELETING = 2,
  /** Only in the replicated log and in backups. */
  DELETED = 3
}

/** The volume of one instance of a job with `data`. */
struct PersistentVolume {
  /** Its persistence id in Mesos, unless it is inferred. */
  1: string id
  2: JobKey job
  3: i32 instance
  /** Unset in the operation that removes the record. */
  4: optional VolumeState state
  5: string host
  6: string agentId
  7: i64 sizeMb
  8: i64 changedMs
  /** Where it counts in the role's quota. */
  9: bool production
  10: bool dedicated
  /** Its record was lost. A task has run on it, but Mesos has not offered it since. */
  11: optional bool inferred
  /** Not stored: the task that uses it. */
  12: optional string taskId
  /** Not stored: the instance has another volume, and uses this one only after that is deleted. */
  13: optional bool spare
  /** An import or a move has not finished filling it. No task gets it. */
  47: optional bool incomplete
  /** It is a copy whose record was lost. Its instance starts only after useVolume. */
  48: optional bool undecided
  /** The role that it is reserved for in Mesos. */
  14: optional string mesosRole
  /** Not stored: mesosRole is not the scheduler's -mesos_role, so Mesos does not offer it. */
  15: optional bool otherRole
  /** It was created for a Docker job, whose user can write it whoever owns it. */
  16: optional bool forDocker
  /** Not stored: Mesos has not offered it to this leader, so Java Aurora may have given it to another job. */
  17: optional bool notOffered
  /** Not stored: what its files took when its agent last measured them. Unset if that is not known. */
  37: optional i64 usedBytes
  /** Its machine is gone. The instance waits for importVolume, or for deleteVolume. */
  49: optional bool lost
  /** Only stored: what each path of the job shows. That is "/" or "/NAME" of this volume, or a shared directory's name. */
  60: optional map<string, string> layout
  /** Only stored: the layout before the last change, with which a rollback may start. */
  61: optional map<string, string> formerLayout
  /** Its instance's mounts differ from those that its config names. */
  62: optional bool remapped
  /** Not stored: it has a VOLUME in which the job's image has files. Unset if that is not known. */
  63: optional bool keepsImageFiles
}

/** Files beside a shared directory, which no task mounts. */
struct DirectoryCopy {
  1: string id
  /** CREATING: an import fills it. READY: it is a spare. */
  2: VolumeState state
  3: i64 changedMs
  /** Of the spare that a deletion has left: when it is deleted for good. */
  4: optional i64 expiresMs
}

/** A directory of `storage`. Methods for volumes take its key as `job`, with `shared` in place of `instance`. */
struct SharedDirectory {
  /** The role, the environment and the directory's name. */
  1: JobKey key
  /** Its files are gone. Its tasks wait for importVolume, or for deleteVolume. */
  2: optional bool lost
  /** It is not known to exist, and is on record only for its copies. */
  3: optional bool absent
  /** A job with an image has mounted it. */
  4: optional bool forDocker
  5: optional list<DirectoryCopy> copies
  /** The path in -shared_storage when it was last seen. */
  6: optional string site
  /** It is being deleted, and counts as absent. Its files go into this copy, and are removed with it. */
  20: optional string deletionId
  /** With deletionId: the files become this spare instead. */
  21: optional string spareId
  /** Only stored: the path at which each job has had it, by the job's name. */
  30: optional map<string, string> paths
}

/** What an instance does while its volume is copied off-site. */
enum BackupMode {
  /** The copy waits until no task uses the volume. */
  IDLE = 0,
  STOPPED = 1,
  RUNNING = 2
}

enum DumpKind {
  COMMANDS = 0,
  POSTGRES = 1,
  /** Also for MariaDB. */
  MYSQL = 2
}

/** The job field data.backup.dump. */
struct DumpMethod {
  1: DumpKind kind
  /** Only with COMMANDS: shell commands that have the dump on standard output and input. */
  2: optional string save
  3: optional string load
}

/** The job field data.backup. */
struct BackupPolicy {
  /** Unset: after each successful run. */
  1: optional string cron
  2: BackupMode mode
  /** The last copy of each of so many periods is kept. Only periods with a copy count. */
  3: i32 keepHours
  4: i32 keepDays
  5: i32 keepWeeks
  6: i32 keepMonths
  7: i32 timeLimitSecs
  /** Only with IDLE: a volume that is in use is dumped, so the copy does not wait. */
  8: optional DumpMethod dump
  /** Whether dumps are loaded on trial. Unset: only those of a Docker job that mounts nothing of its host. */
  9: optional bool rehearse
}

enum OffsiteKind {
  STATE = 0,
  VOLUME = 1,
  DIRECTORY = 2
}

/** What can be copied off-site: the scheduler's state, the volume of an instance, or a shared directory. */
struct OffsiteItem {
  1: OffsiteKind kind
  /** Of a directory: its role, environment and name. */
  2: optional JobKey job
  3: optional i32 instance
  /** False for a volume without data.backup. */
  4: bool scheduled
  /** A backup has been requested, or is in progress. */
  5: bool pending
  /** The newest copy. Unset if this cluster has made none. */
  6: optional i64 copiedMs
  7: optional string copyId
  8: optional i64 bytes
  /** What that copy lacks. */
  9: optional string warning
  /** Why the last attempt has failed. */
  10: optional string error
  /** When a copy was last read back whole, and why the last attempt has failed. */
  11: optional i64 verifiedMs
  12: optional string verifyError
  /** The newest copy is a dump. */
  20: optional bool dump
  /** Its dumps are rehearsed on a schedule. */
  21: optional bool rehearsed
  /** The last dump that a rehearsal has loaded: its id, when that was, and how long it took. */
  22: optional string loadedCopyId
  23: optional i64 loadedMs
  24: optional i64 loadDurationMs
  /** Why the last dump that was tried does not load. */
  25: optional string loadError
  /** Why the last rehearsal has tried no dump. */
  26: optional string loadSkipped
}

struct OffsiteStatus {
  1: bool readOnly
  /** The tag of this cluster's copies. */
  2: optional string clusterId
  /** What backupOffsite has begun is not over. */
  3: bool pending
  4: list<OffsiteItem> items
}

/** A snapshot in the off-site repository. */
struct OffsiteCopy {
  1: string id
  2: i64 timeMs
  3: optional i32 instance
  4: string clusterId
  /** Of a volume: its id. */
  5: string series
  /** Roughly; 0: unknown. */
  6: i64 bytes
  /** True for the last dump that a rehearsal has loaded, and false for the newest one while dumps do not load. */
  7: optional bool loads
}

struct OffsiteCopies {
  /** Newest first. */
  1: list<OffsiteCopy> copies
  /** There are older ones. */
  2: bool truncated
  /** That of this cluster. */
  3: optional string clusterId
}

enum TransferKind {
  EXPORT = 0,
  IMPORT = 1,
  MOVE = 2,
  /** useVolume, which copies nothing. */
  USE = 3
}

enum TransferPhase {
  PREPARING = 0,
  /** The instance. An import does this last. */
  STOPPING = 1,
  COPYING = 2,
  VERIFYING = 3,
  SUCCEEDED = 4,
  FAILED = 5
}

/** An export, import or move of a volume, or a switch to a spare. */
struct VolumeTransfer {
  /** Of an import or a move, also the id of the new volume. */
  1: string id
  2: JobKey job
  3: i32 instance
  4: TransferKind kind
  5: TransferPhase phase
  6: string user
  7: i64 startedMs
  /** The volume that is read. */
  8: optional string sourceId
  /** The volume that the instance gets, and its host. */
  9: optional string targetId
  10: optional string targetHost
  /** Of the archive: so far, and roughly in all (0: unknown). */
  11: i64 bytes
  12: i64 expectedBytes
  /** What it waits for, or why it has failed. */
  13: optional string message
  /** What the copy lacks. */
  14: optional string warning
  /** It has stopped the instance's task. */
  15: bool hasStopped
  /** `job` is the key of a shared directory, and `instance` is -1. */
  16: optional bool shared
  /** The leader takes the client's side, for a backup or a restore. */
  17: optional bool offsite
  /** It carries a dump in place of an archive. */
  18: optional bool dump
  /** It loads the dump into a scratch volume, and deletes that. */
  19: optional bool rehearsal
  /** The export sends this off-site copy, and involves no volume. */
  20: optional string copyId
}

struct VolumesResult {
  1: list<PersistentVolume> volumes
  /** Unset without -offsite_file. */
  40: optional OffsiteStatus offsite
  /** Unset if there are none. With `job`: those that it mounts, and the one with that key. */
  45: optional list<SharedDirectory> directories
  /** Those in progress and the latest others, oldest first. Unset if there are none. */
  31: optional list<VolumeTransfer> transfers
}

enum GrantKind {
  /** The configuration and output of jobs. */
  READ = 0,
  /** All methods for jobs and their secrets, except those for volumes. */
  DEPLOY = 1,
  /** Commands in tasks. */
  EXEC = 2,
  ADMIN = 3,
  /** The methods that an edge calls. */
  EDGE = 4,
  /** One permission, as in shiro.ini. */
  PERMISSION = 5,
  /** Deleting volumes and shared directories. */
  DESTROY = 6
}

struct Grant {
  1: GrantKind kind
  /** READ, DEPLOY, EXEC and DESTROY: a pattern, ROLE[/ENVIRONMENT[/NAME]]. PERMISSION: the permission. */
  2: optional string value
}

enum TokenState {
  VALID = 0,
  EXPIRED = 1,
  REVOKED = 2
}

/** A login that is stored in the replicated log, without its value. Not in Aurora. */
struct Token {
  1: string name
  2: list<Grant> grants
  3: string createdBy
  4: i64 createdMs
  /** Unset: never. */
  5: optional i64 expiresMs
  /** When a leader last accepted it, to within an hour. */
  6: optional i64 usedMs
  7: optional i64 revokedMs
  8: optional string revokedBy
  /** Only in responses. */
  9: optional TokenState state
}

struct TokensResult {
  /** Sorted by name. */
  1: list<Token> tokens
}

/** The caller, and what the caller may do. Not in Aurora. */
struct Login {
  /** Unset without a login. */
  1: optional string user
  /** Whether changes need a login. */
  2: bool loginsRequired
  /** Set if the user is a token. */
  3: optional Token token
  /** The methods that the caller may call for the job, and those that need no job. */
  4: list<string> methods
  /** Whether the caller may read the job's configuration and output, and run commands in its tasks. */
  5: bool mayRead
  6: bool mayExec
  /** The SHA-256 of the self-signed certificate with which -tls_cert ends, in hex. Unset if it has none. */
  7: optional string caFingerprint
  /** Whether applyJob is allowed for any job at all. */
  8: bool mayDeploySome
  /** Whether setSecret is allowed for any role or environment at all. */
  9: bool maySetSomeSecret
  /** Whether POST /massfailure is allowed. */
  10: bool mayConfirmMassFailure
  /** Whether users log in with Kerberos tickets. */
  11: bool usesKerberos
  /** What the user lacks for `method` of getLogin, in plain words. Unset if it is allowed, and without a login. */
  12: optional string denial
}

/** A stored secret, without its value. Not in Aurora. */
struct SecretSummary {
  1: string role
  2: string name
  /** When its value was last set, and by whom. */
  3: i64 changedMs
  4: string user
  /** The key of -secrets_key_file that it is encrypted with. */
  5: string keyId
  /** Whether the leader has that key. */
  6: bool readable
  /** The jobs that name it: with active tasks, a schedule or an active update, or stopped. At most 100. */
  7: list<JobKey> jobs
  /** Set if there are more. */
  8: optional bool moreJobs
  /** Set if only the jobs of this environment get it. */
  9: optional string environment
  /** Set if a token of another environment could read it: one of the production jobs that use it. */
  15: optional JobKey exposedJob
  /** Only of a replaced or deleted value: until when it can be restored. */
  16: optional i64 expiresMs
}

struct SecretsResult {
  /** Sorted by role, name and environment. */
  1: list<SecretSummary> secrets
  /** The key that encrypts new values. Unset if the leader has no -secrets_key_file. */
  2: optional string keyId
  /** For each secret, the value that restoreSecret would bring back. Unset if there are none. */
  3: optional list<SecretSummary> deleted
  /** Only from a dry run of setSecret: whether it would replace a stored value that differs, or cannot be read. */
  4: optional bool replacesOtherValue
}

struct ReencryptSecretsResult {
  /** By this call, which takes one batch. */
  1: i32 reencrypted
  /** For further calls. */
  2: i32 remaining
  /** Secrets that the leader cannot decrypt. They stay as they are. */
  3: i32 unreadable
  /** The key that encrypts. */
  4: string keyId
}

/** An active instance that cannot leave its host. */
struct PinnedInstance {
  1: JobKey job
  2: i32 instance
  3: string host
  4: string reason
  /** A drain with a timeout leaves it running, and waits. Otherwise it is down during the maintenance. */
  5: optional bool blocksDrain
  /** It has a place, but the extra instance of update.surge has no place or no quota. */
  6: optional bool lacksExtra
}

struct PinnedInstancesResult {
  1: list<PinnedInstance> instances
  /** Sentences about jobs that can move: what they or the drain may suffer, and what else is worth knowing. */
  2: optional list<string> warnings
  3: optional list<string> notes
}

// ---------------------------------------------------------------- job files (not in Aurora)

/** A file of several jobs. The command line finds by it the jobs that a later edition lacks. */
struct JobSource {
  /** Its name, without the directory. */
  1: string file
  /** Its jobs, and those that have left it but still run; at most 64. */
  2: list<JobKey> jobs
}

/** A job as it should be: a file, or else a description with optional settings and metadata. */
struct DeployRequest {
  /** The text of a job file with one job, in the short or the long format. */
  1: optional string file
  2: optional JobConfiguration description
  /** For an update. Default: those of a job file */
  3: optional JobUpdateSettings settings
  /** For an update. */
  4: optional set<Metadata> metadata
  /** For the job's history, and the first event of an update. */
  5: optional string message
  /** An update stops instances even if their successors cannot start. */
  6: optional bool evenIfBlocked
  /** If the job's active update was started by an equal request, return that update instead of an error. */
  7: optional bool followsUpdate
  /** Takes routes over from other jobs of the role, as soon as this one has an available instance. */
  20: optional bool takeRoutes
  /** Lets `storage` take the place of the job's volumes, whose files are not copied. */
  21: optional bool startEmpty
  /** A service that scaleJob has set to 0 gets the version, and stays at 0. */
  30: optional bool staysAtZero
  /** Kept with the version, also if nothing else changes. */
  8: optional JobSource source
  /** Kept with a new version. Jobs that are deployed together have the same; 0: none. */
  9: optional i32 fileDigest
}

enum DeployAction {
  /** The job already matches the request. */
  NONE = 0,
  CREATE = 1,
  UPDATE = 2,
  /** Creates or replaces a cron job. */
  SCHEDULE = 3
}

/** A field of the job file. A value is unset if the file does not have the field. */
struct FieldDiff {
  1: string field
  2: optional string before
  3: optional string after
}

struct JobDiff {
  /** The instances that are restarted for this change. */
  1: set<Range> instances
  /** Unchanged fields are included. */
  2: list<FieldDiff> fields
}

struct PortClaim {
  1: i32 port
  /** ROLE/ENVIRONMENT/NAME */
  2: string job
  /** The job gives the fixed port up, instead of taking it. */
  3: bool isFreed
}

/** What plans take from one agent. To sum two claims, add their amounts one by one and join their ports. */
struct AgentClaim {
  1: string host
  /** Of resources, in an order and unit of the scheduler's. Negative: they are freed. */
  2: list<i64> amounts
  3: list<PortClaim> ports
}

struct AgentClaims {
  1: list<AgentClaim> agents
}

/** An estimate from the resources that are free now, or that the job itself frees. It ignores preemption. */
struct PlacementPlan {
  /** Instances that need an agent. */
  1: i32 needed
  2: i32 placeable
  /** Why the agents cannot take the others. */
  3: list<Obstacle> obstacles
  /** What this job would take from the agents for good. Set if the call has `taken`. */
  4: optional AgentClaims claims
  /** Set if a secret cannot be read, which makes `placeable` 0: what that would be otherwise. */
  54: optional i32 placeableWithSecrets
}

/** How much more of its quota a role uses after the earlier jobs of a file. An amount may be negative. */
struct QuotaClaim {
  1: i64 milliCpus
  2: i64 ramMb
  3: i64 diskMb
  /** Each job is deployed completely before the next begins, so that it passes on what it frees. */
  4: bool isSequential
}

/** The quota of the role, and what the role uses of it. */
struct QuotaPlan {
  1: ResourceAggregate quota
  2: ResourceAggregate before
  3: ResourceAggregate after
}

struct PlanJobResult {
  1: DeployAction action
  /** The job with all defaults. */
  2: JobConfiguration description
  /** Why applyJob would reject the request now; unset if it would not. */
  3: optional string rejection
  /** Numbers of instances. They are 0 for a cron job. */
  4: i32 added
  5: i32 updated
  6: i32 removed
  7: i32 unchanged
  /** No instance restarts for the new version. With the action NONE, only the update settings change. */
  67: optional bool inPlace
  /** One for each config that is replaced; if none is, one for the whole job. */
  8: list<JobDiff> diffs
  9: PlacementPlan placement
  /** Unset if the job needs no quota. */
  10: optional QuotaPlan quota
  /** Set for an update. */
  11: optional JobUpdateSettings settings
  /** The extra instances. If update.surge is given, `placement` is for the time before any instance has stopped. */
  20: optional i32 extra
  /** Why the update would wait for its extra instances; unset if they fit. */
  21: optional string extrasObstacle
  /** Where the job's routes make it reachable. */
  30: optional list<string> urls
  /** The update would wait for its promotion after this many instances. */
  12: optional i32 canaries
  /** The call's quotaTaken, if it has one, with this job. */
  22: optional QuotaClaim quotaTaken
}

struct ApplyJobResult {
  1: DeployAction action
  2: JobKey key
  /** The update that was started, or that followsUpdate has found. */
  3: optional JobUpdateKey update
  /** As in PlanJobResult. */
  48: optional bool inPlace
  /** As in PlanJobResult. */
  30: optional list<string> urls
}

struct ExportJobResult {
  /** The text of the job file. */
  1: string file
  /** The same job as a structure. */
  2: JobConfiguration description
}

// ---------------------------------------------------------------- history and status (not in Aurora)

/** One release of a job. Scaling, stopping and starting make none. */
struct JobVersion {
  /** Counts from 1. */
  1: i32 number
  2: i64 timestampMs
  /** Unset without authentication. */
  3: optional string user
  4: optional string message
  5: optional string updateId
  /** The final state of the update, if it did not succeed. */
  6: optional JobUpdateStatus failure
  /** The fields that differ from the job that it replaced. Unset if that is unknown, or the jobs are too large. */
  7: optional list<FieldDiff> changes
  /** Whether most of its instances have ever stayed available, or one of its runs has succeeded. */
  8: optional bool available
  /** A release has made it, and has not succeeded. */
  30: optional bool releaseHasFailed
  /** Those of the DeployRequest. */
  58: optional JobSource source
  59: optional i32 fileDigest
}

struct JobHistoryResult {
  /** Newest first. */
  1: list<JobVersion> versions
  /** The version that the job has, or is being updated to. */
  2: optional i32 current
  /** The version that revertJob chooses by default. */
  3: optional i32 previous
}

struct Period {
  1: i64 startMs
  /** Unset while it lasts. */
  2: optional i64 endMs
}

struct TaskOrigin {
  1: string taskId
  /** The version of the job that it ran, if that is still stored. */
  2: optional i32 version
  /** Set for an extra instance of update.surge. */
  3: optional bool extra
  /** Of a terminal task: whether it failed by its own fault. */
  4: optional bool failed
  5: optional StopCause stoppedBy
  /** When it was available, the oldest first; at most the last 20. Unset if it never was. */
  140: optional list<Period> available
}

struct TaskHistoryResult {
  /** The active tasks, and then the others, newest first; at most 500 of each. */
  1: list<TaskOrigin> tasks
  /** Tasks that terminated before this time may have been pruned. Unset if the job is known to have lost none. */
  2: optional i64 completeSinceMs
}

struct JobSettingsResult {
  /** The values are in `after`. An entry has no fields if it is too large, or if only the long format can express it. */
  1: list<JobDiff> configs
}

enum JobState {
  /** All instances of a service are available, or a run is in progress. */
  RUNNING = 0,
  /** An instance is pending, starting, stopping or unreachable, or an update is paused. */
  WAITING = 1,
  /** An instance of a service is unhealthy, or has crashed and not yet recovered; or a cron job overruns. */
  FAILING = 2,
  SUCCEEDED = 3,
  FAILED = 4,
  /** The job was stopped, or its tasks were killed. */
  STOPPED = 5,
  /** A cron job without a stored run. */
  SCHEDULED = 6
}

/** Why a job, an instance or a run has its state. Later releases may add values. */
enum JobReason {
  AVAILABLE = 0,
  RUN_IN_PROGRESS = 1,
  STOPPING = 2,
  STARTING = 3,
  UPDATE_PAUSED = 4,
  AWAITING_PROMOTION = 5,
  AWAITING_PULSE = 6,
  /** An instance waits for an agent, an update or a drain is stuck, or an extra instance has crashed. */
  PENDING = 7,
  /** The agent is unreachable, or Mesos reports the task lost in a mass failure. */
  UNREACHABLE = 8,
  UNHEALTHY = 9,
  /** The instance has crashed once, and has not run for 5 s since. Of a run in progress: it has no retry left. */
  CRASHED = 10,
  /** It has crashed repeatedly, and has not run for twice as long as between the crashes. */
  CRASH_LOOP = 11,
  THROTTLED = 12,
  /** A run of a cron job was still in progress when the next one was due, and none has completed since. */
  RUN_OVERDUE = 13,
  RUN_SUCCEEDED = 14,
  RUN_FAILED = 15,
  RUN_KILLED = 16,
  /** It was killed for the next run. */
  RUN_REPLACED = 17,
  /** It was not started, because an earlier run was in progress. */
  RUN_SKIPPED = 18,
  /** It ended under a leader that keeps no job records, and its tasks do not tell how. */
  RUN_UNKNOWN = 19,
  SCHEDULED = 20,
  /** By stopJob, or by scaling to 0. */
  STOPPED = 21,
  /** All instances were killed, or the cron job was descheduled. */
  ENDED = 22
}

/** How a task terminated. */
struct TaskExit {
  1: string taskId
  2: i32 instanceId
  3: ScheduleStatus status
  4: i64 timestampMs
  5: string message
  /** Of the command, if it exited by itself and the executor reported it. */
  6: optional i32 exitStatus
}

enum VetoKind {
  DEDICATED_HOST = 0,
  MAINTENANCE = 1,
  CONSTRAINT = 2,
  LIMIT = 3,
  CPUS = 4,
  RAM = 5,
  DISK = 6,
  PORTS = 7,
  GPUS = 8
}

/** Why the nearest agent cannot take a pending task: one part of its PendingReason, as a code. */
struct Veto {
  1: VetoKind kind
  /** The attribute of a CONSTRAINT or a LIMIT. */
  2: optional string attribute
}

/** What the leader has heard of a sidecar. */
struct SidecarStatus {
  1: string name
  /** STARTING, RUNNING, FINISHED, FAILED or KILLED. */
  2: ScheduleStatus status
  /** Unset unless it runs and its health check has a result. */
  3: optional bool healthy
}

struct InstanceStatus {
  1: i32 instanceId
  2: string taskId
  3: ScheduleStatus status
  4: i64 sinceMs
  5: optional string host
  6: map<string, i32> ports
  /** Unset unless the task is RUNNING and has a health check. */
  7: optional bool healthy
  /** Set while the task is STARTING and has a health check. */
  65: optional bool awaitsCheck
  /** Since the instance was last deployed. */
  8: i32 restarts
  /** The newest version with this task's configuration. */
  9: optional i32 version
  /** Why it is not available. Completes "Instance 3 ...". */
  10: optional string problem
  /** Of the task that this one replaced. */
  11: optional TaskExit lastExit
  /** RUNNING, WAITING or FAILING. */
  12: JobState state
  13: JobReason reasonCode
  /** Of a pending task. */
  14: optional list<Veto> vetoes
  /** The stored secrets that were set after its task was launched. */
  15: optional list<string> olderSecrets
  /** Those that this leader has heard of. */
  16: optional list<SidecarStatus> sidecars
  /** Set for an extra instance of update.surge. The job's numbers of instances and its state leave it out. */
  20: optional bool extra
}

/** One run of a batch or cron job, with its retries. */
struct JobRun {
  /** RUNNING, SUCCEEDED, FAILED or STOPPED. */
  1: JobState state
  2: i64 startedMs
  3: optional i64 finishedMs
  /** Of the task that decided the state. */
  4: optional TaskExit lastExit
  5: JobReason reasonCode
  6: optional i32 version
  /** Consecutive skipped runs are one entry; this is their number. */
  7: optional i32 skipped
}

enum ServiceOutcome {
  /** It has lasted its watch, and has then passed a check. The edges have reached it. */
  WORKS = 0,
  UNDECIDED = 1,
  FAILS = 2
}

/** A client waits for a job, and asks whether it should go on. */
struct JobWait {
  /** For how long it has been waiting. Time before that does not count against the job. */
  1: i64 waitedMs
  /** The progress deadline; by default that of the job's version. */
  2: optional i32 deadlineMs
  /** Asks for JobStatusResult.outcome, which visits all instances in one step. */
  3: optional bool asksOutcome
  /** The outcome takes this in place of a longer watch of the job, and awaits no check after the watch. */
  4: optional i32 mostWatchMs
}

struct RestartSettings {
  /** Instances that restart together, whatever max_unavailable is; by default 1, within that limit. */
  1: optional i32 batchSize
  /** For how long each must stay available before the next batch begins; by default the watch time of the job. */
  2: optional i64 watchMs
  /** The restart gives up after more failures than this. */
  3: optional i32 maxFailures
  /** How often an instance that has failed is restarted again, after the others. */
  4: optional i32 maxRetries
  /** Stops instances even if their successors cannot start. */
  5: optional bool evenIfBlocked
  /** For how long the caller will wait. The restart does without update.surge if that could take longer. */
  6: optional i64 timeoutMs
}

enum RestartState {
  RUNNING = 0,
  COMPLETED = 1,
  /** Too many instances did not stay up. */
  FAILED = 2,
  /** By a user, by an update of the job, or after a long interruption. */
  ABORTED = 3,
  /** The job was stopped or killed. */
  JOB_STOPPED = 4
}

struct InstanceMove {
  1: i32 instance
  2: string fromHost
  3: string toHost
}

/** Requests that have passed the edges in some period. */
struct TrafficFigures {
  1: i64 requests
  /** Requests that got a status of 5xx, no response, or only part of one. */
  2: i64 errors
  /** The mean time until a response began. Unset without requests. */
  3: optional double responseMs
  /** Only in reports: those of the errors that a scanner seems to have caused. */
  4: optional i64 strayErrors
}

struct JobTraffic {
  1: JobKey job
  2: TrafficFigures figures
}

struct TaskTraffic {
  1: string taskId
  2: TrafficFigures figures
}

/** What an edge has seen since its last report. Jobs and tasks that no longer exist are ignored. */
struct TrafficReport {
  1: list<JobTraffic> jobs
  2: list<TaskTraffic> tasks
}

struct JobTrafficResult {
  /** The last five minutes. Unset, and without points, if no request has been reported for an hour. */
  1: optional TrafficFigures recent
  /** Periods of stepMs, the oldest first. They cover up to an hour, but no time under another leader. */
  2: list<TrafficFigures> points
  3: i32 stepMs
  /** The end of the last period. */
  4: i64 endMs
}

/** What a job, a machine or the cluster has used in a period. A figure that is unset is not known. */
struct UsageRow {
  1: i64 startMs
  /** The mean, and the highest sample, of all instances together. */
  2: optional double cpus
  3: optional double peakCpus
  /** The highest sample of all instances together. */
  4: optional double ramMb
  /** Of a job: the peak of a single instance, and the limit that the job gave one. */
  5: optional double peakRamMb
  6: optional i64 ramLimitMb
  /** The most that were measured at one time. */
  7: optional i32 instances
  /** As in TrafficFigures. Unset if no edge has reported a request. */
  8: optional i64 requests
  9: optional i64 errors
  10: optional double responseMs
  /** The counts from here on are unset if they are 0. Restarts are those for any reason but an update. */
  11: optional i32 restarts
  12: optional i32 memoryKills
  /** New versions of jobs. */
  13: optional i32 releases
  /** Copies of data: dumps, backups, exports and moves. */
  14: optional i32 dumps
  /** The title of the most urgent problem. */
  15: optional string problem
  /** ramLimitMb with the share of an executor, as in JobUsage. Unset in a total, and if the job no longer exists. */
  16: optional i64 enforcedRamMb
}

struct JobUsage {
  1: JobKey job
  /** Of the whole period. */
  2: UsageRow total
  /** The limit that the job gives an instance now. Unset if the job no longer exists. */
  3: optional i64 ramLimitMb
  /** From the whole history, whatever the period: a better limit, and why, with the field to write it into. */
  4: optional i64 advisedRamMb
  5: optional string advice
  /** The limit at which an agent kills: ramLimitMb, and what it adds for an executor. `aurora task top` shows it. */
  6: optional i64 enforcedRamMb
}

struct UsageGap {
  1: i64 startMs
  2: i64 endMs
}

struct JobUsageHistoryResult {
  /** The period, rounded to whole steps. */
  1: i64 sinceMs
  2: i64 untilMs
  3: i64 stepMs
  /** The oldest first. A step in which nothing was recorded has no row. Empty if `job` is only part of a key. */
  4: list<UsageRow> rows
  /** With `job`: the jobs that have rows in the period, sorted by key. */
  5: list<JobUsage> jobs
  /** Times in which no scheduler has counted, or whose rows are lost or out of reach. They are multiples of 10 s. */
  6: list<UsageGap> gaps
  /** The start of the cluster's first row, whatever the period. */
  7: optional i64 beginsMs
}

struct RebalancePlan {
  /** In their order; at most 100. */
  1: list<InstanceMove> moves
  /** How the instances are spread afterwards, and why no more of them move. */
  2: string summary
  /** Nothing can move at present, as during an update. */
  3: optional bool isBlocked
}

/** A rolling restart. */
struct JobRestart {
  1: string id
  2: string user
  3: RestartState state
  4: RestartSettings settings
  /** When it last changed, and when it last restarted an instance. */
  5: i64 changedMs
  6: i64 batchMs
  /** Numbers of instances: all, and those that have passed their watch. */
  7: i32 total
  8: i32 restarted
  /** How often an instance has had its turn, and how often one has failed. Retries count again. */
  9: i32 turns
  10: i32 failures
  /** How often the instances of this round have failed before. */
  11: i32 round
  /** The instances of this round that wait for their turn, that are being watched, and that have failed. */
  12: list<Range> waiting
  13: list<Range> current
  14: list<Range> failed
  /** Instances that the present batch still has to restart. A large batch takes several steps. */
  15: i32 unfilled
  16: optional string lastFailure
  /** Why it was aborted, or why a rebalance moves no further instance. */
  17: optional string cause
  /** The call had no batchSize, so max_unavailable applies. */
  18: optional bool keepsBudget
  /** An extra instance stands in for the one that restarts. */
  19: optional bool usesSurge
  /** Why none does, although the job has update.surge. */
  20: optional string withoutSurge
  /** With usesSurge: when settings.timeoutMs ends. */
  21: optional i64 dueMs
  /** It moves instances to better agents. Each is chosen in its turn, so none is ever waiting. */
  22: optional bool isRebalance
  23: optional InstanceMove lastMove
  /** Never set: a restart keeps the job's image. */
  27: optional string newImageId
}

struct JobStatusResult {
  1: JobState state
  /** The state in a sentence or two. */
  2: string summary
  3: bool isService
  /** Numbers of instances. */
  4: i32 active
  5: i32 available
  /** For how long all available instances have been available. */
  6: i64 steadyMs
  /** Active instances by id; at most 1,000. */
  7: list<InstanceStatus> instances
  /** The latest task that failed by its own fault. */
  8: optional TaskExit lastFailure
  /** The latest task that was stopped and outlasted its grace period, and how long ago it got SIGKILL. */
  95: optional TaskExit forcedKill
  96: optional i64 forcedKillAgeMs
  /** A task to pass to explain. */
  9: optional string pendingTaskId
  10: optional i32 version
  /** The active update. */
  11: optional string updateId
  12: optional string updateWaitingFor
  13: bool awaitsPromotion
  /** Newest first; at most 10. Empty for a service. */
  14: list<JobRun> runs
  15: optional string cronSchedule
  /** Unset if the job uses -cron_timezone. */
  16: optional string timeZone
  17: list<i64> nextRunsMs
  18: JobReason reasonCode
  /** The same in words, as getClusterStatus has it. */
  19: string reason
  20: bool needsAttention
  /** The number of instances that the job should have, or would start with. */
  21: i32 wanted
  /** Active instances whose state is FAILING. Some may be available at the moment. */
  22: i32 failing
  /** The watch time of the job's version. */
  23: i32 watchMs
  /** Its progress deadline. */
  30: optional i32 progressDeadlineMs
  /** Failing instances for which `instances` has no room; at most 100. */
  24: list<InstanceStatus> moreFailing
  /** True for a cron job, also while it is stopped and has no cronSchedule. */
  41: optional bool isCron
  /** Set if the job has one instance per agent. */
  40: optional bool perAgent
  /** NAME.ENV.ROLE.DOMAIN. Unset without -dns_port, and if DNS cannot spell the key. */
  50: optional string dnsName
  /** The last rolling restarts, newest first; at most 5. Only the first can be running. */
  31: optional list<JobRestart> restarts
  /** The first of them in words, while it runs, and for an hour if it has failed or was aborted. */
  32: optional string restartSummary
  /** If the call has `wait`: why to stop waiting, once new instances or a rollback have missed the deadline. */
  33: optional string overdue
  /** Whose call to the job closed environments have last refused, if that was within an hour. */
  70: optional string refusedCall
  /** Set if the state is FAILING only for health checks that an update would still tolerate. */
  102: optional bool mayRecover
  /** The Docker image that a release has resolved for the job: NAME@DIGEST, or on one server perhaps its id. */
  103: optional string resolvedImage
  /** With wait.asksOutcome: whether the service, or the instances that were asked for, work in the sense of status 0. Failures count from the beginning of the wait. */
  104: optional ServiceOutcome outcome
  /** Unless it works. */
  105: optional string outcomeReason
}

enum ReportedTasks {
  NONE = 0,
  /** The active ones and the three that ended last, without configs. */
  LATEST = 1,
  /** As getTasksWithoutConfigs returns them. */
  ALL = 2
}

struct JobReport {
  /** Unset if the job is unknown or has more than 1,000 tasks. Ask for it with getJobStatus. */
  1: optional JobStatusResult status
  2: optional list<ScheduledTask> tasks
  /** Terminal tasks that `tasks` lacks. */
  3: optional i32 omittedTasks
}

struct JobReports {
  /** In the order of the call; at least one. */
  1: list<JobReport> reports
}

/** The jobs of an application, to be deployed as one release. Give either `file`, or `application` and `jobs`. */
struct ReleaseRequest {
  /** The text of a job file with `application`. */
  1: optional string file
  /** All jobs have its role and environment. */
  2: optional JobKey application
  /** In the order of their deployment; at most 64. Each has a description, and no file, message or source. */
  3: optional list<DeployRequest> jobs
  /** They replace {{name}} in `file`, and are kept with the release. */
  4: optional map<string, string> values
  5: optional string message
  /** Stop the application's other jobs after all else has succeeded. */
  6: optional bool prune
  /** Take jobs over from other applications. */
  7: optional bool adopt
  /** Services and cron jobs that exist keep their number of instances. */
  8: optional bool keepInstances
  /** Every instance must stay up for its whole update.watch, also in a new service and after the first has passed. */
  9: optional bool fullWatch
  /** Make a release even if nothing has changed, and restart the unchanged services. */
  30: optional bool force
  /** With `force`: any text that is the same only in the retries of one call. Without it, a call that finds an equal
   * release in progress makes another one, because a tag or a secret may have changed since that one began. */
  31: optional string callId
  /** The file that `jobs` come from, with its placeholders. It is only kept for getRelease, and only up to 64 KiB. */
  60: optional string fileText
}

/** A release has ended from SUCCEEDED on. */
enum ReleaseState {
  /** It waits for the release before it. */
  QUEUED = 0,
  DEPLOYING = 1,
  ROLLING_BACK = 2,
  SUCCEEDED = 3,
  FAILED = 4,
  /** By a user, or by a revert. */
  ABORTED = 5,
  /** A newer one took its place while it was queued. It has changed nothing. */
  REPLACED = 6
}

enum ReleaseAction {
  NONE = 0,
  CREATE = 1,
  UPDATE = 2,
  SCHEDULE = 3,
  /** Of a batch job. */
  RUN = 4,
  STOP = 5
}

enum ReleaseJobState {
  /** The release has not come to the job. */
  WAITING = 0,
  IN_PROGRESS = 1,
  DONE = 2,
  /** Its run, its part of a revert, or its rollback has failed. */
  FAILED = 3,
  ROLLING_BACK = 4,
  ROLLED_BACK = 5,
  /** The release has not succeeded, and the job stays as it is. */
  KEPT = 6
}

struct ReleaseJob {
  1: JobKey key
  /** While the job is WAITING, this is a prediction. */
  2: ReleaseAction action
  3: ReleaseJobState state
  /** The version of the job that the release has made or found. Here and below, 0 stands for none. */
  4: i32 version
  /** What ran before, and what a rollback restores. */
  5: i32 previousVersion
  6: i32 previousInstances
  /** The job's newest version when the release last examined it. A later one is another command's. */
  7: i32 newestVersion
  /** Of its update, and later of its rollback. */
  8: optional string updateId
  9: i64 startedMs
  10: i64 finishedMs
  /** Why it is FAILED or KEPT. Completes a sentence that begins with the job. */
  11: optional string remark
  /** In a plan: against the job as it is now. From getRelease with withChanges: against the release in `replaces`. */
  12: optional list<FieldDiff> changes
  /** Of the restart that it gets in place of an update, with ReleaseRequest.force. */
  30: optional string restartId
  /** Its earlier version has not started on its data, so the update takes it to the release's version again. */
  31: optional bool isResuming
  /** The id of the Docker image that the release has resolved for the job, and of the one that the job had before. */
  32: optional string imageId
  33: optional string previousImageId
  /** Their digests in the registry of their name, if they came from there. */
  37: optional string imageDigest
  38: optional string previousImageDigest
  /** Why the job has another image than was asked for. Completes a sentence that begins with the job. */
  39: optional string imageRemark
  /** Before the release changed any job, no instance of the service worked; or at least one was failing. */
  40: optional bool wasDown
  41: optional bool wasFailing
  /** It could not go back in its turn, and gets one more attempt after the other jobs. */
  42: optional bool isPostponed
}

struct ReleaseFailure {
  /** Where the release was. */
  1: JobKey job
  /** A sentence that quotes nothing private. */
  2: string reason
  /** What the update, the task or the validation said. */
  3: optional string details
  /** Of the task whose output explains it. */
  4: optional TaskExit taskExit
  5: bool isAbort
  /** The release has come to all jobs, and was not rolled back: `job` was down before the release, and still is. */
  12: optional bool isDeployed
}

struct Release {
  1: JobKey application
  /** Counts from 1. */
  2: i32 number
  3: ReleaseState state
  /** Unset without authentication. */
  4: optional string user
  5: optional string message
  6: map<string, string> values
  /** Here and below, 0 stands for none. */
  7: i64 createdMs
  8: i64 finishedMs
  /** The application's release when this one began. */
  9: i32 replaces
  /** Of a revert: the release that it restores. */
  10: i32 revertsTo
  11: i32 replacedBy
  /** In the order of the file, and then those that it stops. */
  12: list<ReleaseJob> jobs
  13: optional ReleaseFailure failure
  /** The URLs of its first 20 routes. */
  14: list<string> addresses
  /** Its state in a few sentences. */
  15: string summary
  /** While it has not ended. */
  16: optional string waitingFor
  /** The job whose canaries wait for promoteJobUpdate. */
  17: optional JobKey awaitsPromotion
}

enum ReleaseOrigin {
  /** The call has made the release, or would. */
  NEW = 0,
  /** An equal request has made it, and it has not ended. */
  UNDER_WAY = 1,
  /** The request changes nothing, and this is the application's release. */
  UNCHANGED = 2
}

struct ReleaseResult {
  1: Release release
  /** From planRelease, startRelease and revertApplication. */
  2: optional ReleaseOrigin origin
  /** From a dry run of revertApplication: the jobs with data whose image or command would go back. */
  30: optional list<JobKey> dataJobs
  /** With UNCHANGED: the services of which no instance works. */
  31: optional list<JobKey> downJobs
  /** With UNCHANGED: the other services that have yet to show that they work. See JobStatusResult.outcome. */
  103: optional list<JobKey> startingJobs
  /** From getRelease with withFile: ReleaseRequest.fileText, if it was kept. A revert has that of its target. */
  60: optional string fileText
  /** From getRelease with withFile: a job file that is written from the release's jobs, and needs no values. */
  61: optional string exportedFile
  /** From planRelease in /api/v1: the services and cron jobs that would change, as requests for planJob. */
  140: optional list<DeployRequest> changedJobs
}

enum ApplicationState {
  RUNNING = 0,
  /** A release or its rollback is in progress. */
  RELEASING = 1,
  /** The last release has failed. */
  RELEASE_FAILED = 2,
  /** A service is failing or waiting. */
  DEGRADED = 3,
  /** No service runs, and no cron job is scheduled. */
  STOPPED = 4
}

struct ApplicationJob {
  1: JobKey key
  2: JobState state
  3: string reason
  /** The release whose configuration it has; unset: none that is stored. */
  4: optional i32 release
  5: optional i32 version
  /** Why it is not as the application's release has it. */
  6: optional string note
}

struct Application {
  1: JobKey key
  2: ApplicationState state
  3: string summary
  /** The last release whose jobs were all deployed. */
  4: optional i32 release
  5: optional i32 activeRelease
  6: optional i32 queuedRelease
  /** What revertApplication restores by default. Unset if it needs a number. */
  7: optional i32 revertsTo
  8: list<string> addresses
  /** The names of its jobs. */
  9: list<string> jobNames
  /** Only from getApplication. */
  10: optional list<ApplicationJob> jobs
  /** Only from getApplication: the last 20, newest first, without their jobs and addresses. */
  11: optional list<Release> releases
  /** Set while destroyApplication is at work. The state is then STOPPED. */
  30: optional bool destroying
  /** Why destroyApplication has failed, if no release has followed. */
  31: optional string destructionError
  /** Set in the state DEGRADED if a service has no available instance. */
  32: optional bool isDown
  /** Set while a release that has failed has left some jobs changed. */
  33: optional bool isMixed
}

struct ApplicationsResult {
  1: list<Application> applications
}

struct TaskReleasesResult {
  /** Unset if the job belongs to none. */
  1: optional JobKey application
  /** By task id, for up to 500 active and the last 500 terminal tasks. A task of no stored release is left out. */
  2: map<string, i32> releases
}

struct JobAttention {
  1: JobKey job
  /** WAITING, FAILING or FAILED. */
  2: JobState state
  3: string reason
  4: JobReason reasonCode
  /** The failing instances of a service; at most 100. */
  5: list<i32> instances
  /** Their recent crashes. */
  6: i32 failures
  /** Since when they have been failing. */
  7: optional i64 sinceMs
  /** The task that crashed last, or else an unhealthy one. */
  8: optional string taskId
  /** Set for a service without an available instance. */
  9: optional bool isDown
}

/** What an operator should know, although all tasks may be running. */
struct ClusterNotice {
  1: optional JobKey job
  2: string message
  /** It changes the exit status of `aurora_admin check`. */
  3: bool isWarning
}

/** What a problem means for the exit status of `aurora_admin check`. A NOTE does not change it. */
enum ProblemLevel {
  NOTE = 0,
  WARNING = 1,
  CRITICAL = 2
}

/** Something that needs a person. It is about a job, a host, or else the cluster. */
struct Problem {
  /** The same for as long as the problem lasts, also under another leader. */
  1: string id
  /** Such as job_crashing. Later releases may add kinds. */
  2: string kind
  /** The kind in words. */
  3: string title
  4: ProblemLevel level
  5: optional JobKey job
  /** The host of an agent. */
  6: optional string host
  /** HOST:PORT. */
  7: optional string scheduler
  8: i64 sinceMs
  9: string reason
  /** Of its page in the web interface. */
  10: string path
}

struct NotificationTest {
  1: bool delivered
  /** Such as "HTTP status 200". It never contains the URL. */
  2: string outcome
  /** About patterns in its `jobs` that match no job. */
  3: optional list<string> warnings
}

struct NotificationTests {
  /** In the order of -notify_config. */
  1: list<NotificationTest> receivers
}

struct ScheduledMaintenance {
  1: string host
  2: i64 startMs
}

struct ClusterStatusResult {
  1: bool connectedToMesos
  /** At most 1,000 jobs. */
  2: list<JobAttention> attention
  /** Further jobs that need attention. */
  3: i32 omitted
  /** What Mesos has announced. */
  4: list<ScheduledMaintenance> maintenance
  /** At most 1,000; unset if there are none. */
  5: optional list<ClusterNotice> notices
  /** The most urgent kind first, and at most 100 of each. With a role, those of other roles' jobs are left out. Unset up to
   * release 0.5.0. */
  6: optional list<Problem> problems
  /** Further problems. */
  7: optional i32 omittedProblems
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

enum ReplicaState {
  /** It holds the log, and its votes count. */
  VOTER = 0,
  /** It holds the log, and has no vote until it is added or takes a lost voter's place. */
  WAITING = 1,
  /** It is starting, or copying the log from the others. */
  FETCHING = 2,
  /** It has not reported in the last few seconds. */
  DOWN = 3
}

/** A replica of the replicated log. Not in Aurora. */
struct Replica {
  /** 16 hexadecimal digits. A replica that loses its data takes a new id. */
  1: string id
  /** HOST:PORT of its scheduler; empty if that is unknown. */
  2: string name
  3: ReplicaState state
  /** It has a place in the group, even if it is down. */
  4: bool voter
  5: bool leads
  /** Positions that it had not learned at its latest report. Unset if it is down. */
  6: optional i64 lag
  /** The feature level of its scheduler; 0: that of release 0.2.0, or unknown. */
  7: i32 features
  /** The -native_log_quorum_size of its scheduler. Unset if it is down, or runs release 0.3.0. */
  8: optional i32 quorumFlag
}

/** The replicas of the log and their membership. Not in Aurora. */
struct ReplicaGroup {
  /** The voters first. */
  1: list<Replica> replicas
  /** The identity of the log, 16 hexadecimal digits; all 0 if it has none yet. */
  2: string log
  /** Grows with each change of the membership. */
  3: i64 epoch
  /** Voters and vacant places together. */
  4: i32 places
  5: i32 vacancies
  /** A majority of the places: the value for -native_log_quorum_size. */
  6: i32 quorum
  /** Every replica that is registered in ZooKeeper counts, and the group cannot be changed. */
  7: bool open
  /** Registered schedulers of Java Aurora or of a release up to 0.2.0. They are not in `replicas`. */
  8: i32 olderMembers
  /** The feature level that every scheduler which could lead supports. */
  9: i32 features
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

/** A backup that is on the leader's disk, whole. Not in Aurora. */
struct WrittenBackup {
  1: string backupId
  /** The leader's host name. */
  2: string host
  3: string path
}

/** Consecutive bytes of a backup file. Not in Aurora. */
struct BackupPart {
  1: string backupId
  /** When the backup was made. Parts of one file have the same value. */
  2: i64 timestampMs
  3: i64 fileBytes
  4: binary data
}

enum RecoveryEffect {
  /** Only the present state has it. */
  REMOVED = 0,
  /** Only the backup has it. */
  ADDED = 1,
  CHANGED = 2
}

/** What restoring the loaded backup would do to one record. Not in Aurora. */
struct RecoveryDifference {
  /** Such as "cron job" or "quota". */
  1: string kind
  2: string name
  3: RecoveryEffect effect
}

/** Tasks are not in it: queryRecovery has them. Not in Aurora. */
struct RecoveryPlan {
  1: list<RecoveryDifference> differences
}

/** A restore onto new machines. Not in Aurora. */
struct Restore {
  /** The off-site copy of the state, and the id of the cluster that has made it. */
  1: string copyId
  2: string cluster
  /** Copies of data that are newer than this are not used. */
  3: optional i64 untilMs
  /** The original cluster still runs, so this one starts no scheduled cron run and writes no off-site copy. */
  4: optional bool rehearsal
  /** Data that is not back: ROLE/ENV/JOB/INSTANCE for a volume, and ROLE/ENV/NAME for a shared directory. */
  5: optional list<string> awaited
  /** The old agents that have joined the new master. They keep their volumes. If this is set, even to an empty list, the cluster keeps its id in Mesos, so that further agents can return. */
  6: optional list<string> survivors
  /** The ids of the tasks that Mesos has on those agents. They keep running. */
  7: optional list<string> survivingTasks
  /** The shared directories have survived too. */
  8: optional bool keepsDirectories
}

/** Not in Aurora. */
struct RestoreResult {
  /** Unset: the cluster was not restored onto new machines. */
  1: optional Restore restore
  /** Why such a restore must not replace the present state. Unset: it may. */
  2: optional string obstacle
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

/** Where an instance listens. Not in Aurora. */
struct JobEndpoint {
  1: i32 instanceId
  2: string taskId
  3: string host
  /** By name. */
  4: map<string, i32> ports
  /** By name, for the ports whose protocol is not tcp. */
  5: optional map<string, string> protocols
}

/** Not in Aurora. */
struct JobEndpointsResult {
  /** The available instances, in the order of their ids. */
  1: list<JobEndpoint> endpoints
  /** Instances that Mesos reports lost in a suspected mass failure. They may still be running. */
  2: list<JobEndpoint> reportedLost
}

enum RouteCertificate {
  AUTO = 0,
  /** Plain HTTP. */
  NONE = 1,
  SECRET = 2
}

/** An entry of the job field `routes`. Not in Aurora. */
struct Route {
  /** In lower case. It may begin with a wildcard. */
  1: string host
  /** "/", or a path without a final slash. */
  2: string path
  /** The name of a port of the job; unset for a redirect. */
  3: optional string port
  /** Another host. */
  4: optional string redirect
  5: optional i32 timeoutMs
  6: RouteCertificate certificate
  7: optional string secret
  /** How long a request waits for an instance that is on its way. Default: 30 seconds */
  8: optional i32 holdMs
  /** A stored secret with lines of user:password, one of which visitors must send. */
  9: optional string passwordSecret
  /** The environments in which the route needs no password. */
  10: optional list<string> openEnvironments
  /** How many requests one visitor may make in ratePeriodSecs. */
  11: optional i32 rateRequests
  12: optional i32 ratePeriodSecs
  /** Edges get it in place of `port` if the route needs a password, so that those of 0.8.0 let no visitor in. */
  13: optional string protectedPort
  /** It has `password: none`. */
  14: optional bool isOpen
}

enum CertificateSource {
  ACME = 0,
  OWN_CA = 1,
  SECRET = 2
}

struct CertificateStatus {
  1: CertificateSource source
  /** Unset while the host has none. */
  2: optional i64 expiresMs
  /** When it is renewed or tried again. Unset for a secret, and during an order. */
  3: optional i64 nextOrderMs
  /** Why the last attempt has failed, or what else needs a person. */
  4: optional string error
}

struct EdgeCertificate {
  1: string host
  /** Unset if the leader has none for the host. The edge then keeps its own. */
  2: optional string fingerprint
  /** The chain and the private key. */
  3: optional string pem
  /** The last order has failed, so the edge should try the address of the challenge. */
  4: optional bool needsProbe
}

/** The logins in the password secret of a job's routes. */
struct RouteLogins {
  /** role/environment/name */
  1: string job
  2: string secret
  /** Unset, like the hashes, in a request, and if the secret is missing. */
  3: optional string salt
  /** For each line, the SHA-256 of the salt and the line, in hex. */
  4: optional list<string> hashes
}

struct EdgeCertificates {
  1: list<EdgeCertificate> certificates
  /** The argument for the next page; unset on the last. */
  2: optional string after
  /** Of the ACME account, to answer its challenges. */
  3: optional string thumbprint
  /** In place of certificates, if the call has asked for them. */
  4: optional list<RouteLogins> logins
}

struct RouteCa {
  /** Unset until a route has needed it. */
  1: optional string pem
}

struct RouteStatus {
  1: Route route
  2: JobKey job
  3: string url
  4: i32 available
  5: i32 instances
  /** Set if another job has the route, so that this one gets no requests. */
  6: optional JobKey servedBy
  /** Set if the requests would go to this job of another environment, were it not for this route. */
  7: optional JobKey takesFrom
  /** Whether visitors must log in now, for whichever job has named the password. */
  8: optional bool needsPassword
  /** Unset for plain HTTP. */
  10: optional CertificateStatus certificate

  /** Of the whole job, in the last five minutes. Unset if the route passes no requests to it, or it has had none. */
  20: optional TrafficFigures traffic
}

/** One aurora-edge. */
struct Edge {
  1: string name
  2: i32 httpPort
  3: i32 httpsPort
}

struct EdgeStatus {
  1: Edge edge
  /** Why it may not serve the present routes; unset if it does. */
  2: optional string problem
}

struct RoutesResult {
  /** By host and path. */
  1: list<RouteStatus> routes
  2: list<EdgeStatus> edges
}

/** The port of an available task, to which an edge cannot connect. */
struct UnreachablePort {
  1: string taskId
  2: i32 port
  /** The connection is refused. Otherwise it gets no response. */
  3: bool isRefused
}

struct EdgeRequest {
  1: Edge edge
  /** That of the last response. Without it, all jobs are sent. */
  2: optional string cursor
  /** For how long to wait for a change; 20 seconds at most. */
  3: optional i32 waitMs
  /** What the edge could not apply. */
  4: optional string error
  /** The edge is being stopped, so its silence is no problem. */
  5: optional bool leaves
  /** Of EdgeJob.stoppingTasks, those to which the edge sends no request any more, and has none open. */
  6: optional list<string> idleTasks
  /** One for each of at most 100 jobs. */
  7: optional list<UnreachablePort> unreachablePorts
  /** The endpoints to which it has not connected, at most 1000. Unset unless it has applied all changes up to `cursor`. */
  8: optional list<string> unreachedTasks
  /** Set while nearly all of its connections are in use: how many it can have. */
  12: optional i32 fullAt
}

struct EdgeJob {
  /** role/environment/name */
  1: string job
  /** Empty if the job has none any more. */
  2: list<Route> routes
  3: list<JobEndpoint> endpoints
  /** The job has no endpoint, but is getting one. */
  4: optional bool isStarting
  /** Tasks whose shutdown delay ends once all edges have called them idle. */
  5: optional list<string> stoppingTasks
}

struct EdgeState {
  1: string cursor
  /** The request's cursor is not this leader's, so the jobs from here on replace all that the edge knows. */
  2: bool isReset
  /** Call again before applying the changes. */
  3: bool more
  /** Those that have changed. */
  4: list<EdgeJob> jobs
  /** Changes when the edge must ask for certificates again. */
  5: string certificatesMark
  /** It differs after the scheduler has lost its log. Empty before its first registration with Mesos. */
  6: string frameworkId
  /** The leader accepts TrafficFigures.strayErrors. */
  7: optional bool takesStrayErrors
  /** The leader accepts EdgeRequest.unreachablePorts. */
  8: optional bool takesUnreachablePorts
  /** The leader accepts EdgeRequest.unreachedTasks. */
  9: optional bool takesUnreachedTasks
  /** The leader accepts EdgeRequest.fullAt. */
  12: optional bool takesFullAt
}

/** Not in Aurora. */
struct AddressedMachine {
  /** The host name of its agent. */
  1: string name
  /** The IPv4 address at which other machines reach its tasks. Unset: that of its name. */
  2: optional string address
}

/** A call that closed environments have refused. */
struct RefusedCall {
  /** The called job, as role/environment/name. */
  1: string job
  /** role/environment; only the role for a command */
  2: string caller
}

struct AddressRequest {
  1: AddressedMachine machine
  /** That of the last response. Without it, everything is sent. */
  2: optional string cursor
  /** For how long to wait for a change; 20 seconds at most. */
  3: optional i32 waitMs
  /** What the machine could not apply. */
  4: optional string error
  /** What is wrong on the machine, although it has applied everything. */
  5: optional string warning
  /** The machine has closed the environments. */
  6: optional bool isClosed
  /** Those since the machine's last report. */
  7: optional list<RefusedCall> refusals
  /** With closed environments: at most 100 tasks whose containers the machine does not recognize as callers. */
  8: optional list<string> unconfinedTasks
}

struct AddressPort {
  /** tcp or udp */
  1: string protocol
  /** At the job's address. */
  2: i32 port
  /** Where it leads, on the endpoint's agent. */
  3: i32 hostPort
}

/** An instance. */
struct AddressEndpoint {
  1: string host
  2: list<AddressPort> ports
  /** With closed environments: its container has not started, so a program of the agent may have these ports. */
  3: optional bool isUnbound
}

struct AddressedJob {
  /** role/environment/name; for the address of one instance, role/environment/name/instance */
  1: string job
  /** Unset, like the other fields, if the job has none any more. */
  2: optional string address
  /** In DNS. Unset if it has none, or if another job may own it. */
  3: optional string name
  /** The instances that get new connections. */
  4: optional list<AddressEndpoint> endpoints
  /** The host ports of all its instances on agents with loopback addresses, which containers cannot reach directly. */
  5: optional list<AddressEndpoint> loopbackEndpoints
  /** With closed environments: the job field `allow`. */
  6: optional list<string> allow
  /** With closed environments: its tasks run as the role's account, in the network of the agent. */
  7: optional bool runsAsRole
}

struct AddressState {
  1: string cursor
  /** The jobs from here on replace all that the machine knows. */
  2: bool isReset
  /** Call again before applying the changes. */
  3: bool more
  /** Those that have changed. */
  4: list<AddressedJob> jobs
  5: list<AddressedMachine> machines
  /** The value of -job_addresses; unset without it. */
  6: optional string range
  /** It differs after the scheduler has lost its log. */
  7: string frameworkId
  /** The leader accepts the fields of AddressRequest from `warning` on. */
  8: optional bool takesReports
  /** The value of -closed_environments. */
  9: optional bool isClosed
  /** The value of -allowed_host_ports. */
  10: optional string allowedHostPorts
  /** The leader accepts AddressRequest.unconfinedTasks. */
  11: optional bool takesUnconfinedTasks
}

/** Not in Aurora. */
struct ExplainResult {
  /** A summary in a sentence or two. */
  1: string summary
  /** Agents with free resources or with tasks. */
  2: i32 agents
  /** Of these, those that could start the task now. */
  3: i32 fitting
  /** Sorted by the number of agents affected. An agent may have several. */
  4: list<Obstacle> obstacles
  /** Agents that could almost start it, the nearest first. */
  5: list<NearMiss> nearest
  /** Suggested remedies. */
  6: list<string> remedies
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

/** Data of one environment, by name. */
struct EnvironmentData {
  /** The jobs whose volumes are meant, spares included. */
  1: list<string> volumes
  2: list<string> directories
  3: list<string> secrets
}

/** What destroyApplication does. */
struct Destruction {
  1: list<string> jobNames
  /** Of the routes in all stored versions of these jobs. */
  2: list<string> hosts
  3: EnvironmentData deleted
  /** The data that stays although the application has used it, or although nothing uses it. */
  4: EnvironmentData kept
  5: bool withData
  6: i64 startedMs
  7: optional string user
}

struct CopySecretsResult {
  1: list<string> copied
  /** The target had these already. */
  2: list<string> kept
  /** Set if secrets remain: the argument `after` of the next call. */
  3: optional string resumeAfter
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
  28: ExplainResult explainResult
  40: PlanJobResult planJobResult
  41: ApplyJobResult applyJobResult
  42: ExportJobResult exportJobResult
  43: JobEndpointsResult jobEndpointsResult
  90: RoutesResult routesResult
  95: EdgeCertificates edgeCertificates
  96: RouteCa routeCa
  91: EdgeState edgeState
  130: AddressState addressState
  44: JobStatusResult jobStatusResult
  47: JobReports jobReports
  45: JobHistoryResult jobHistoryResult
  80: TaskHistoryResult taskHistoryResult
  81: JobSettingsResult jobSettingsResult
  46: ClusterStatusResult clusterStatusResult
  70: ReleaseResult releaseResult
  71: ApplicationsResult applicationsResult
  72: Application application
  73: TaskReleasesResult taskReleasesResult
  140: Destruction destruction
  141: CopySecretsResult copySecretsResult
  50: VolumesResult volumesResult
  51: PinnedInstancesResult pinnedInstancesResult
  100: JobTrafficResult jobTrafficResult
  101: JobUsageHistoryResult jobUsageHistoryResult
  105: OffsiteCopies offsiteCopies
  55: SecretsResult secretsResult
  56: ReencryptSecretsResult reencryptSecretsResult
  85: TokensResult tokensResult
  86: Login login
  57: JobRestart jobRestart
  58: NotificationTests notificationTests
  59: RebalancePlan rebalancePlan
  60: ReplicaGroup replicaGroup
  65: WrittenBackup writtenBackup
  66: BackupPart backupPart
  67: RecoveryPlan recoveryPlan
  120: RestoreResult restoreResult
}

struct ResponseDetail {
  1: string message
}

/** The replication lag of a standby. Not in Aurora. */
struct Lag {
  /** Positions of the log that it knows of but has not applied yet. */
  1: i64 positions
  /** When it last applied a change, in milliseconds since the epoch; 0: it has not. */
  2: i64 changedMs
}

/** Later releases may add values. */
enum PlanStepKind {
  /** Neither the call nor its file states it, so it needs the user's consent. */
  HARM = 0,
  /** Something stops or is removed, as the call has asked. */
  STOP = 1,
  /** Work in progress ends, or is replaced. */
  CANCEL = 2,
  START = 3,
  CHANGE = 4,
  /** The action waits for something, or cannot succeed without it. */
  WAIT = 5,
  /** Something stays as it is. */
  KEEP = 6
}

struct PlanStep {
  1: PlanStepKind kind
  /** One or two sentences. */
  2: string text
}

/** What a call would do now. Not in Aurora. */
struct Plan {
  /** At most 1,000, and as many further harms. */
  1: list<PlanStep> steps
  /** Further steps. */
  2: i32 omitted
  /** A digest of all steps of the kinds HARM, STOP and CANCEL. A call with ?consent= is rejected unless its plan has that one. */
  3: string consent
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
  /**
   * Why a task does not start. Takes one argument: a job as createJob does, which need not exist; the key of a job, for
   * its task that has waited longest; or the id of a task.
   */
  Response explain(1: JobConfiguration description, 2: JobKey job, 3: string taskId)
  /** Hosts and ports of the available instances of a job, for a load balancer. */
  Response getJobEndpoints(1: JobKey job)
  /** The routes of a job, of a role or of all jobs, and the edges that serve them. */
  Response listRoutes(1: string role, 2: JobKey job)
  /** The certificate of the CA that signs for routes without -acme_email. */
  Response getRouteCa()
  /**
   * What applyJob would do: the diff, placement and quota. In /api/v1 the body may be the job file itself. To plan
   * several jobs, pass in `taken` the sum of the earlier plans' claims, sorted by host, and in `quotaTaken` the
   * quotaTaken of the role's last plan.
   */
  Response planJob(1: DeployRequest request, 2: AgentClaims taken, 3: QuotaClaim quotaTaken)
  /** The job as a job file. */
  Response exportJob(1: JobKey job)

  /** Like exportJob, with the update settings that the job was deployed with; optionally of an earlier version. */
  Response exportJobVersion(1: JobKey job, 2: i32 version)
  /** The task settings of a job, or of up to 3 instances, as a job file spells them; also before and after an update. */
  Response getJobSettings(1: JobKey job, 2: list<i32> instances, 3: string updateId)
  /** The version that each stored task of a job ran, and why it stopped. */
  Response getTaskHistory(1: JobKey job)
  /** The state of a job and its cause, its instances (all, or the given ones), and its last and next runs. */
  Response getJobStatus(1: JobKey job, 2: set<i32> instances, 3: JobWait wait)
  /** getJobStatus of several jobs, and optionally their tasks. A long result covers only the first jobs; ask again for the others. */
  Response getJobReports(1: list<JobKey> jobs, 2: ReportedTasks tasks)
  /** The last versions of a job, with their changes. */
  Response getJobHistory(1: JobKey job)
  /** The applications of a role, or of all roles. `job` selects just the one that has this job. */
  Response listApplications(1: string role, 2: JobKey job)
  /** An application with its jobs and its last releases. With withChanges, each release is as getRelease has it. */
  Response getApplication(1: JobKey application, 2: bool withChanges)
  /** A release with its progress; by default the newest. It can include either its changes or its file. */
  Response getRelease(1: JobKey application, 2: i32 number, 3: bool withChanges, 4: bool withFile)
  /** The release that startRelease would make, or the same rejection. In /api/v1 the body may be the job file itself. */
  Response planRelease(1: ReleaseRequest request)
  /** The application of a job, and the release that each of its tasks belongs to. */
  Response getTaskReleases(1: JobKey job)
  /** The jobs of a role, or of all roles, that need attention, and the maintenance that is scheduled in Mesos. */
  Response getClusterStatus(1: string role)
  /** The persistent volumes of a job, of a role, or of the cluster. */
  Response listVolumes(1: string role, 2: JobKey job)
  /** Up to 1,000 instances that could not move in a drain of these hosts, and warnings about the others. */
  Response getPinnedInstances(1: set<string> hosts)
  /** The requests that the edges have passed to a job. */
  Response getJobTraffic(1: JobKey job)
  /**
   * The last 14 days of a job, of the machine `host`, or without either of the cluster. A part of the key that is left
   * out stands for all. The default period is the last day, and the default step five minutes.
   */
  Response getJobUsageHistory(1: JobKey job, 2: string host, 3: i64 sinceMs, 4: i64 untilMs, 5: i64 stepMs)
  /** The moves that rebalanceJob would make. */
  Response planRebalance(1: JobKey job)
  /** Who is calling, and what the caller may do with a job. A part of the key that is left out stands for all. */
  Response getLogin(1: JobKey job, 2: string method)
  /** The stored secrets of a role, or of all roles, with the jobs that use them. No method returns a value. */
  Response listSecrets(1: string role, 2: string environment)
}

service AuroraSchedulerManager extends ReadOnlyScheduler {
  /** Creates, updates or schedules a job, as needed. In /api/v1 the body may be the job file itself. */
  Response applyJob(1: DeployRequest request)
  /** Deploys an earlier version again; by default the last one that ran, at the present size. Responds like applyJob. */
  Response revertJob(1: JobKey job, 2: i32 version, 3: string message, 4: bool evenIfBlocked)
  /** Checks all jobs, and stores a release, which the scheduler executes. In /api/v1 the body may be the job file itself. */
  Response startRelease(1: ReleaseRequest request)
  /** Rolls the release in progress back, and drops the queued one. With a number, it applies only to that release. A revert cannot be aborted. */
  Response abortRelease(1: JobKey application, 2: i32 number, 3: string message)
  /** Makes a release that restores the services and cron jobs of an earlier one. It goes ahead of all others. */
  Response revertApplication(1: JobKey application, 2: i32 number, 3: string message, 4: bool evenIfBlocked, 5: bool keepDataJobs, 6: bool fullWatch)
  /** Begins to stop and forget all its jobs. `withData` also needs deleteVolume and deleteSecret for the environment. */
  Response destroyApplication(1: JobKey application, 2: bool withData, 3: bool ifExists)
  /** Sets the number of instances of a service or a cron job. No instance is restarted. */
  Response scaleJob(1: JobKey job, 2: i32 instances)
  /**
   * Begins a rolling restart of all instances, or the given ones; getJobStatus shows its progress. A call with the
   * restartId of a recent restart returns that one. While another one is running, the rejection has it as its result.
   */
  Response restartJob(1: JobKey job, 2: set<i32> instances, 3: RestartSettings settings, 4: string restartId)
  /** Begins a rolling restart that moves instances to agents where the job is spread better. Responds like restartJob. */
  Response rebalanceJob(1: JobKey job, 2: string restartId)
  /** Ends the job's rolling restart, if one is running and has this restartId, if given. */
  Response abortJobRestart(1: JobKey job, 2: string restartId)
  /** Kills the tasks of a job and suspends its schedule, but keeps the job. */
  Response stopJob(1: JobKey job)
  /** Starts a stopped, killed or completed job as it was. Responds like applyJob. */
  Response startJob(1: JobKey job)
  /** Removes all that is stored of a job without active tasks or a schedule. */
  Response forgetJob(1: JobKey job)
  /** Requests an off-site copy of the instance's volume, or with `shared` of the directory `job`. listVolumes shows the outcome. */
  Response backupVolume(1: JobKey job, 2: i32 instance, 3: bool shared, 4: bool stop, 5: bool live)
  /** The off-site copies of one instance, of all instances, or of a shared directory. The job need not exist. */
  Response listVolumeBackups(1: JobKey job, 2: i32 instance, 3: bool shared)
  /** Removes this cluster's off-site copies of a job or shared directory that is gone, and returns them. `truncated` asks for another call. */
  Response deleteVolumeBackups(1: JobKey job, 2: bool shared)
  /** Like importVolume, from an off-site copy of `source` and `sourceInstance`, which are the target by default. `rehearse` only tries a dump. copiedMs is the copy's timeMs; without it, any copy but the newest counts as older than all migrations. With prefersNewDump, a description with another image loads a new dump in place of copyId. */
  Response restoreVolume(1: JobKey job, 2: i32 instance, 3: bool shared, 4: string copyId, 5: JobKey source, 6: i32 sourceInstance, 7: bool stop, 8: JobConfiguration description, 9: bool rehearse, 16: i64 copiedMs, 17: bool prefersNewDump)
  /** Destroys a volume of the job, with its data, unless a task uses it. The id is that of listVolumes. With `shared`, an unused directory: no id keeps it as a spare for a week, and the id "current" does not. */
  Response deleteVolume(1: JobKey job, 2: string volumeId, 3: bool shared)
  /** Begins to send the instance's volume, or the spare volumeId, to /api/v1/transfer. One in use needs `stop` or `live`. With copyId, it sends that off-site copy, and the job need not exist. */
  Response exportVolume(1: JobKey job, 2: i32 instance, 3: string volumeId, 4: bool stop, 5: bool live, 6: bool shared, 7: string copyId)
  /** Begins to fill a new volume for the instance from /api/v1/transfer. A job that does not exist yet needs `description`. With foreignDump, the job must have a preset of data.backup.dump: `preset`, if that is set. */
  Response importVolume(1: JobKey job, 2: i32 instance, 3: bool stop, 4: JobConfiguration description, 5: bool shared, 6: bool foreignDump, 7: DumpKind preset)
  /** Begins to copy the instance's volume to the host, or to any other, and to restart the instance there. */
  Response moveVolume(1: JobKey job, 2: i32 instance, 3: string host)
  /** Begins to give the instance this one of its volumes. An incomplete one needs `force`. */
  Response useVolume(1: JobKey job, 2: i32 instance, 3: string volumeId, 4: bool stop, 5: bool force, 6: bool shared)
  /** Ends what one of these four methods has begun. The instance keeps its volume. */
  Response abortVolumeTransfer(1: JobKey job, 2: i32 instance, 3: bool shared, 4: bool rehearsal)
  /** Stores a secret of the role or of one environment, encrypted. Takes the value as text, or else as bytes. */
  Response setSecret(1: string role, 2: string name, 3: string value, 4: binary bytes, 5: string environment)
  /** Deletes a stored secret. One that a job uses needs `force`. */
  Response deleteSecret(1: string role, 2: string name, 3: bool force, 4: string environment)
  /** Brings back the value that a secret had before it was last replaced or deleted. It needs its permission, or setSecret. */
  Response restoreSecret(1: string role, 2: string name, 3: string environment)
  /** Copies the secrets of the environment `source`, in batches. It needs its permission, or setSecret, for both environments. */
  Response copySecrets(1: string role, 2: string source, 3: string environment, 4: bool replace, 5: string after)
  /** Gets a new certificate for a host of the job, without waiting for its time or for the pause after a failure. */
  Response renewCertificate(1: JobKey job, 2: string host)
  /** Continues an update that has paused after its canaries. */
  Response promoteJobUpdate(1: JobUpdateKey key, 3: string message)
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
  /** Requests an off-site copy of all that has a schedule, and then of the state. listVolumes shows the outcome. */
  Response backupOffsite()
  /** Up to 1 MiB of the leader's newest backup file. */
  Response downloadBackup(1: i64 offset)
  /** The names of the backups. */
  Response listBackups()
  /** Loads a backup, so that it can be inspected and edited before it is restored. */
  Response stageRecovery(1: string backupId)
  /** Tasks of the loaded backup. */
  Response queryRecovery(1: TaskQuery query)
  /** How the loaded backup differs from the current state, apart from tasks. */
  Response compareRecovery()
  /** Deletes tasks of the loaded backup. */
  Response deleteRecoveryTasks(1: TaskQuery query)
  /** Prepares the loaded backup for new machines. Its tasks will wait until their data has been imported. */
  Response relocateRecovery(1: Restore restore)
  /** The restore onto new machines that this cluster began with, and the data that is not back. The volumes of `survivors` are no obstacle. */
  Response getRestore(1: list<string> survivors)
  /** States that the disk of a volume, or with `shared` of the directory `job`, is gone. Its tasks wait for an import or a deletion. A spare is forgotten. No file is deleted. */
  Response markDataLost(1: JobKey job, 2: string volumeId, 3: bool shared)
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
  /** For aurora-edge: the routes and endpoints that have changed since its last call. */
  Response getEdgeState(1: EdgeRequest request)
  /** For aurora-addresses: the addresses and endpoints of jobs that have changed since its last call. */
  Response getAddressState(1: AddressRequest request)
  /** For aurora-edge. The leader keeps the figures in memory only. */
  Response reportTraffic(1: TrafficReport report)
  /** Encrypts stored secrets with the first key of -secrets_key_file. Repeat it until none remains. */
  Response reencryptSecrets()
  /**
   * For aurora-edge: the certificates and private keys of `hosts`, or else a page of all hosts without them.
   * `thumbprint` is the one with which the edge answers challenges. `arrived` has the hosts with needsProbe whose
   * challenges have begun to reach an edge.
   */
  Response getEdgeCertificates(1: list<string> hosts, 2: string after, 3: string thumbprint, 4: list<string> arrived,
                               5: list<RouteLogins> logins)
  /** Stores a token. `hash` is the SHA-256 of its value, in hex. The lifetime is 90 days by default; 0: unlimited. */
  Response createToken(1: string tokenName, 2: string hash, 3: list<Grant> grants, 4: i64 lifetimeSecs)
  /** All tokens, also expired and revoked ones. */
  Response listTokens()
  /** Makes a token invalid, and ends its open requests. */
  Response revokeToken(1: string tokenName)
  /** Sends a test message to each receiver of -notify_config, and waits for their responses. */
  Response testNotifications()
  /** The replicas of the log. */
  Response listReplicas()
  /** Gives a running replica a vote. A replica is named by its HOST:PORT, its host or its id. */
  Response addReplica(1: string replica)
  /** Removes a voter and its place from the group; its scheduler then exits. `vacant` removes the vacant places. */
  Response removeReplica(1: string replica)
  /** Gives the place of a voter to a running replica. */
  Response replaceReplica(1: string oldReplica, 2: string newReplica)
  /** Asks Mesos for the state of all known tasks. */
  Response triggerExplicitTaskReconciliation(1: ExplicitReconciliationSettings settings)
  /** Asks Mesos for the state of all tasks that it knows. */
  Response triggerImplicitTaskReconciliation()
  /** Deletes terminal tasks from the history. */
  Response pruneTasks(1: TaskQuery query)
}
