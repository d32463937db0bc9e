// What this scheduler adds to Aurora's interface. join.py appends it to aurora.thrift.

// ---------------------------------------------------------------- tasks, hosts and updates

/** What happens to an available instance whose successor could not start. */
enum WhenBlocked {
  WAIT = 1,
  PROCEED = 2
}

/** How the tasks of an update get their new configuration. */
enum UpdateManner {
  IN_PLACE = 1
}

/** The instance id that jobs with one instance per agent have on a host. Not in Aurora. */
struct AgentNumber {
  1: i32 value
}

/** A struct, because an unset number is stored as 0. */
struct HostAbsence {
  1: i64 sinceMs
}

/** A struct of its own, because /apibeta shows every number of Aurora's structs, even an unset one. */
struct KilledTasks {
  1: i32 count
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

// ---------------------------------------------------------------- persistent volumes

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
  /** Not stored: it has a VOLUME in which the job's image has files. Unset if that is not known. The client of 0.11.0 reads it. */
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

// ---------------------------------------------------------------- job files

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

// ---------------------------------------------------------------- history and status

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

/** It decides for how long JobStatusResult.outcome watches the instances. */
enum WaitCause {
  /** Tasks or their data were replaced. Each instance must last the whole watch. */
  REPLACEMENT = 0,
  /** The job was created or started. It is watched for what its file states, or else for 5 seconds, and must not fail. */
  START = 1,
  /** Anything else, such as scaling. The instances are watched for at most 5 seconds. */
  OTHER = 2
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
  /** What the caller has done to the service. */
  5: optional WaitCause cause
  /** Each instance must last the whole update.watch, whatever the cause is. */
  6: optional bool fullWatch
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
  /** In an application, only the first instance gets watchMs, and the others need only to start well. It is the
   * default if watchMs is unset. */
  7: optional bool watchesOnce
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

// ---------------------------------------------------------------- replies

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

struct CopySecretsResult {
  1: list<string> copied
  /** The target had these already. */
  2: list<string> kept
  /** Set if secrets remain: the argument `after` of the next call. */
  3: optional string resumeAfter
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

// ---------------------------------------------------------------- results and methods

union Result {
  28: ExplainResult explainResult
  40: PlanJobResult planJobResult
  41: ApplyJobResult applyJobResult
  42: ExportJobResult exportJobResult
  43: JobEndpointsResult jobEndpointsResult
  44: JobStatusResult jobStatusResult
  47: JobReports jobReports
  45: JobHistoryResult jobHistoryResult
  80: TaskHistoryResult taskHistoryResult
  81: JobSettingsResult jobSettingsResult
  46: ClusterStatusResult clusterStatusResult
  141: CopySecretsResult copySecretsResult
  50: VolumesResult volumesResult
  51: PinnedInstancesResult pinnedInstancesResult
  101: JobUsageHistoryResult jobUsageHistoryResult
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

service ReadOnlyScheduler {
  /**
   * Why a task does not start. Takes one argument: a job as createJob does, which need not exist; the key of a job, for
   * its task that has waited longest; or the id of a task.
   */
  Response explain(1: JobConfiguration description, 2: JobKey job, 3: string taskId)
  /** Hosts and ports of the available instances of a job, for a load balancer. */
  Response getJobEndpoints(1: JobKey job)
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
  /** The jobs of a role, or of all roles, that need attention, and the maintenance that is scheduled in Mesos. */
  Response getClusterStatus(1: string role)
  /** The persistent volumes of a job, of a role, or of the cluster. */
  Response listVolumes(1: string role, 2: JobKey job)
  /** Up to 1,000 instances that could not move in a drain of these hosts, and warnings about the others. */
  Response getPinnedInstances(1: set<string> hosts)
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

service AuroraSchedulerManager {
  /** Creates, updates or schedules a job, as needed. In /api/v1 the body may be the job file itself. */
  Response applyJob(1: DeployRequest request)
  /** Deploys an earlier version again; by default the last one that ran, at the present size. Responds like applyJob. */
  Response revertJob(1: JobKey job, 2: i32 version, 3: string message, 4: bool evenIfBlocked)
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
  /** Destroys a volume of the job, with its data, unless a task uses it. The id is that of listVolumes. With `shared`, an unused directory: no id keeps it as a spare for a week, and the id "current" does not. */
  Response deleteVolume(1: JobKey job, 2: string volumeId, 3: bool shared)
  /** Stores a secret of the role or of one environment, encrypted. Takes the value as text, or else as bytes. */
  Response setSecret(1: string role, 2: string name, 3: string value, 4: binary bytes, 5: string environment)
  /** Deletes a stored secret. One that a job uses needs `force`. */
  Response deleteSecret(1: string role, 2: string name, 3: bool force, 4: string environment)
  /** Brings back the value that a secret had before it was last replaced or deleted. It needs its permission, or setSecret. */
  Response restoreSecret(1: string role, 2: string name, 3: string environment)
  /** Copies the secrets of the environment `source`, in batches. It needs its permission, or setSecret, for both environments. */
  Response copySecrets(1: string role, 2: string source, 3: string environment, 4: bool replace, 5: string after)
  /** Continues an update that has paused after its canaries. */
  Response promoteJobUpdate(1: JobUpdateKey key, 3: string message)
}

service AuroraAdmin {
  /** Up to 1 MiB of the leader's newest backup file. */
  Response downloadBackup(1: i64 offset)
  /** How the loaded backup differs from the current state, apart from tasks. */
  Response compareRecovery()
  /** Prepares the loaded backup for new machines. Its tasks will wait until their data has been imported. */
  Response relocateRecovery(1: Restore restore)
  /** The restore onto new machines that this cluster began with, and the data that is not back. The volumes of `survivors` are no obstacle. */
  Response getRestore(1: list<string> survivors)
  /** States that the disk of a volume, or with `shared` of the directory `job`, is gone. Its tasks wait for an import or a deletion. A spare is forgotten. No file is deleted. */
  Response markDataLost(1: JobKey job, 2: string volumeId, 3: bool shared)
  /** Encrypts stored secrets with the first key of -secrets_key_file. Repeat it until none remains. */
  Response reencryptSecrets()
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
}
