#include "mesos/status_convert.h"

#include "mesos/proto.h"

#include "net/libprocess.h"

#include <cjson/cJSON.h>
#include <math.h>
#include <stdio.h>

enum { MOST_INSPECTION_BYTES = 1 << 20, IMAGE_ID_DIGITS = 64 };

static int64_t to_ms(double seconds)
{
    return seconds >= 0 && seconds < 1e12 ? llround(seconds * 1000) : -1;
}

static bool from_agent(const Mesos__Internal__StatusUpdateMessage *m)
{
    struct upid pid;
    return m->pid && upid_parse(str_c(m->pid), &pid) == 0 && upid_valid(&pid);
}

static bool names_volume(const Mesos__TaskResourceLimitation *limitation)
{
    for (size_t i = 0; limitation && i < limitation->n_resources; i++)
        if (limitation->resources[i]->disk && limitation->resources[i]->disk->persistence) return true;
    return false;
}

/* Mesos's Docker executor reports a running container with the output of `docker inspect`. */
static void read_image_id(ProtobufCBinaryData data, char ret[IMAGE_ID_SIZE])
{
    if (!data.len || data.len > MOST_INSPECTION_BYTES || data.data[0] != '[') return;
    cJSON *all = cJSON_ParseWithLength((const char *)data.data, data.len);
    const char *id = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(cJSON_GetArrayItem(all, 0), "Image"));

    /* Podman omits the name of the hash. */
    if (id && strncmp(id, "sha256:", strlen("sha256:")) == 0) id += strlen("sha256:");
    if (id && strlen(id) == IMAGE_ID_DIGITS && strspn(id, "0123456789abcdef") == IMAGE_ID_DIGITS)
        (void)snprintf(ret, IMAGE_ID_SIZE, "sha256:%.64s", id);
    cJSON_Delete(all);
}

void status_convert(const Mesos__Internal__StatusUpdateMessage *m, struct status_update *ret)
{
    const Mesos__Internal__StatusUpdate *u = m->update;
    const Mesos__TaskStatus *s = u->status;
    const Mesos__SlaveID *agent = s->slave_id ? s->slave_id : u->slave_id;
    *ret = (struct status_update){
        .task_id = str_c(s->task_id->value),
        .agent_id = str_c(agent ? agent->value : NULL),
        .state = (int)s->state,
        .source = s->has_source ? (int)s->source : -1,
        .reason = s->has_reason ? (int)s->reason : -1,
        .message = str_c(s->message),
        .health = !s->has_healthy ? HEALTH_UNKNOWN
                  : s->healthy    ? HEALTH_GOOD
                                  : HEALTH_BAD,
        .timestamp_ms = to_ms(s->has_timestamp ? s->timestamp : u->timestamp),
        .exceeded_volume = names_volume(s->limitation),
    };
    if (s->has_data) read_image_id(s->data, ret->image_id);
    if (ret->reason >= 0) ret->reason_name = proto_enum_name(&mesos__task_status__reason__descriptor, ret->reason);
    ret->has_uuid = u->has_uuid && u->uuid.len == sizeof(ret->uuid) && agent && from_agent(m);
    if (ret->has_uuid) memcpy(ret->uuid, u->uuid.data, sizeof(ret->uuid));
}
