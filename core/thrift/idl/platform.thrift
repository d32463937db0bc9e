// The interface of the application platform (core/platform). join.py appends it to scheduler.thrift.

// ---------------------------------------------------------------- applications and releases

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
  /** The service was down or kept crashing when the release began, and has not recovered without its update. */
  40: optional bool wasDown
  /** At least one instance was failing then. */
  41: optional bool wasFailing
  /** It could not go back in its turn, and gets one more attempt after the other jobs. */
  42: optional bool isPostponed
  /** Its tag has moved, and the release has taken the new image. */
  43: optional bool hasMovedTag
  /** While the release waits for the watch of the job's new version: for how much longer. It is not stored. */
  44: optional i64 watchLeftMs
  /** With watchLeftMs: the job has routes, so visitors get that version. */
  45: optional bool hasVisitors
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
  /** The release has come to all jobs, and was not rolled back: `job` was down before the release, and still is. With
   * isAbort, it is a revert that a later release has passed. */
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
  /** If the wait may not end by itself: the subcommand of `aurora` that ends it, without the application's key. */
  18: optional string remedy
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

// ---------------------------------------------------------------- routes, certificates and edges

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
  /** Edges get it in place of `port` if the route needs a password, and demand one only then. */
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
  /** Always true. Without it, an edge of 0.11.0 sends no EdgeRequest.unreachedTasks. */
  9: optional bool takesUnreachedTasks
  /** Always true. Without it, an edge of 0.11.0 sends no EdgeRequest.fullAt. */
  12: optional bool takesFullAt
}

// ---------------------------------------------------------------- traffic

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

// ---------------------------------------------------------------- addresses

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
  /** The value of -closed_environments. */
  9: optional bool isClosed
  /** The value of -allowed_host_ports. */
  10: optional string allowedHostPorts
}

// ---------------------------------------------------------------- transfers and off-site copies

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
  /** Paths below the volume's top that its copies leave out. */
  10: optional list<string> exclude
}

/** The field `backup` in an entry of `storage`. */
struct DirectoryPolicy {
  /** Unset: the directory is copied nightly, and after the backups of its environment. */
  1: optional string cron
  /** Paths below the directory's top that its copies leave out. */
  2: optional list<string> exclude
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
  /** The newest whole copy, and when it was made or last found up to date. Unset if this cluster has made none. */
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
  /** Only of an incomplete copy: the files that it lacks, and the id of the snapshot that records them. */
  8: optional string lacks
  9: optional string noteId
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
  /** The files that a backup has omitted, each with the reason. The backup saves the rest, and then fails. */
  21: optional string lacks
}

// ---------------------------------------------------------------- results and methods

union Result {
  90: RoutesResult routesResult
  95: EdgeCertificates edgeCertificates
  96: RouteCa routeCa
  91: EdgeState edgeState
  130: AddressState addressState
  70: ReleaseResult releaseResult
  71: ApplicationsResult applicationsResult
  72: Application application
  73: TaskReleasesResult taskReleasesResult
  140: Destruction destruction
  100: JobTrafficResult jobTrafficResult
  105: OffsiteCopies offsiteCopies
}

service ReadOnlyScheduler {
  /** The routes of a job, of a role or of all jobs, and the edges that serve them. */
  Response listRoutes(1: string role, 2: JobKey job)
  /** The certificate of the CA that signs for routes without -acme_email. */
  Response getRouteCa()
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
  /** The requests that the edges have passed to a job. */
  Response getJobTraffic(1: JobKey job)
}

service AuroraSchedulerManager {
  /** Checks all jobs, and stores a release, which the scheduler executes. In /api/v1 the body may be the job file itself. */
  Response startRelease(1: ReleaseRequest request)
  /** Rolls the release in progress back, and drops the queued one. With a number, it applies only to that release. A revert cannot be aborted. */
  Response abortRelease(1: JobKey application, 2: i32 number, 3: string message)
  /** Makes a release that restores the services and cron jobs of an earlier one. Once its own checks have passed, it goes ahead of all others. */
  Response revertApplication(1: JobKey application, 2: i32 number, 3: string message, 4: bool evenIfBlocked, 5: bool keepDataJobs, 6: bool fullWatch)
  /** Begins to stop and forget all its jobs. `withData` also needs deleteVolume and deleteSecret for the environment. */
  Response destroyApplication(1: JobKey application, 2: bool withData, 3: bool ifExists)
  /** Requests an off-site copy of the instance's volume, or with `shared` of the directory `job`. listVolumes shows the outcome. */
  Response backupVolume(1: JobKey job, 2: i32 instance, 3: bool shared, 4: bool stop, 5: bool live)
  /** The off-site copies of one instance, of all instances, or of a shared directory. The job need not exist. */
  Response listVolumeBackups(1: JobKey job, 2: i32 instance, 3: bool shared)
  /** Removes this cluster's off-site copies of a job or shared directory that is gone, and returns them. `truncated` asks for another call. */
  Response deleteVolumeBackups(1: JobKey job, 2: bool shared)
  /** Like importVolume, from an off-site copy of `source` and `sourceInstance`, which are the target by default. `rehearse` only tries a dump. copiedMs is the copy's timeMs; without it, any copy but the newest counts as older than all migrations. With prefersNewDump, a description with another image loads a new dump in place of copyId. */
  Response restoreVolume(1: JobKey job, 2: i32 instance, 3: bool shared, 4: string copyId, 5: JobKey source, 6: i32 sourceInstance, 7: bool stop, 8: JobConfiguration description, 9: bool rehearse, 16: i64 copiedMs, 17: bool prefersNewDump)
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
  /** Gets a new certificate for a host of the job, without waiting for its time or for the pause after a failure. */
  Response renewCertificate(1: JobKey job, 2: string host)
}

service AuroraAdmin {
  /** Requests an off-site copy of all that has a schedule, and then of the state. listVolumes shows the outcome. */
  Response backupOffsite()
  /** For aurora-edge: the routes and endpoints that have changed since its last call. */
  Response getEdgeState(1: EdgeRequest request)
  /** For aurora-addresses: the addresses and endpoints of jobs that have changed since its last call. */
  Response getAddressState(1: AddressRequest request)
  /** For aurora-edge. The leader keeps the figures in memory only. */
  Response reportTraffic(1: TrafficReport report)
  /**
   * For aurora-edge: the certificates and private keys of `hosts`, or else a page of all hosts without them.
   * `thumbprint` is the one with which the edge answers challenges. `arrived` has the hosts with needsProbe whose
   * challenges have begun to reach an edge.
   */
  Response getEdgeCertificates(1: list<string> hosts, 2: string after, 3: string thumbprint, 4: list<string> arrived,
                               5: list<RouteLogins> logins)
}
