#include "mesos/status_convert.h"

#include "core/base/text.h"
#include "core/launch/transfer_task.h"
#include "core/record/images.h"
#include "mesos/check_requests.h"
#include "mesos/image_labels.h"
#include "mesos/proto.h"

#include "net/libprocess.h"

#include <cjson/cJSON.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { MOST_INSPECTION_BYTES = 1 << 20, MOST_VOLUME_BYTES = 4096, IMAGE_ID_DIGITS = 64 };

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

/* Leaves `ret` alone unless the text is a hash. Podman omits the name of the function. */
static void read_hash(struct str text, char ret[IMAGE_ID_SIZE])
{
    static const struct str prefix = { "sha256:", sizeof("sha256:") - 1 };
    if (str_has_prefix(text, prefix.p)) text = (struct str){ text.p + prefix.n, text.n - prefix.n };
    if (text.n == IMAGE_ID_DIGITS && strspn(text.p, "0123456789abcdef") == IMAGE_ID_DIGITS)
        (void)snprintf(ret, IMAGE_ID_SIZE, "sha256:%.64s", text.p);
}

/* `digests` is the value of LABEL_DIGESTS. */
static void read_digest(const char *image, const char *digests, char ret[IMAGE_ID_SIZE])
{
    for (const char *at = digests; *at && !*ret; at += strspn(at, " ")) {
        struct str word = { at, (uint32_t)strcspn(at, " ") };
        const char *sign = memchr(word.p, '@', word.n);
        at += word.n;
        if (sign && str_eq(image_short_repository(word), image_short_repository(str_c(image))))
            read_hash((struct str){ sign + 1, (uint32_t)(at - sign - 1) }, ret);
    }
}

static const char *json_text(const cJSON *object, const char *name)
{
    return cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
}

static struct str read_volumes(const cJSON *volumes, struct arena *a)
{
    struct buf lines = { 0 };
    const cJSON *v;
    cJSON_ArrayForEach(v, volumes)
    {
        if (v->string && !strchr(v->string, '\n') && lines.len < MOST_VOLUME_BYTES) buf_addf(&lines, "%s\n", v->string);
    }
    return buf_take(&lines, a);
}

/* Mesos's Docker executor reports a running container with the output of `docker inspect`. */
static void read_image(ProtobufCBinaryData data, struct status_update *ret, struct arena *a)
{
    if (!data.len || data.len > MOST_INSPECTION_BYTES || data.data[0] != '[') return;
    cJSON *all = cJSON_ParseWithLength((const char *)data.data, data.len);
    const cJSON *container = cJSON_GetArrayItem(all, 0),
                *config = cJSON_GetObjectItemCaseSensitive(container, "Config");
    read_hash(str_c(json_text(container, "Image")), ret->image_id);

    const char *image = json_text(config, "Image");
    const char *digests = json_text(cJSON_GetObjectItemCaseSensitive(config, "Labels"), LABEL_DIGESTS);
    ret->knows_digests = image && digests;
    if (ret->knows_digests) read_digest(image, digests, ret->image_digest);
    if (str_has_prefix(ret->task_id, PROBE_TASK_PREFIX))
        ret->image_volumes = read_volumes(cJSON_GetObjectItemCaseSensitive(config, "Volumes"), a);
    cJSON_Delete(all);
}

static bool read_figure(char **text, double *ret)
{
    const char *start = *text;
    *ret = strtod(start, text);
    return *text != start && *ret >= 0 && *ret < 0x1p40;
}

static void read_last_use(char *text, struct status_update *ret)
{
    ret->has_last_use = read_figure(&text, &ret->last_use.peak_mb) && read_figure(&text, &ret->last_use.cpu_secs) &&
                        read_figure(&text, &ret->last_use.secs);
}

static void read_labels(const Mesos__Labels *labels, struct status_update *ret)
{
    for (size_t i = 0; i < labels->n_labels; i++) {
        const Mesos__Label *label = labels->labels[i];
        if (!label->value) continue;
        if (strcmp(label->key, LABEL_LAST_USE) == 0) read_last_use(label->value, ret);
        if (strcmp(label->key, LABEL_CHECK_REQUEST) == 0)
            ret->takes_check_requests = text_parse_i64(str_c(label->value), &ret->check_request);
    }
}

void status_convert(const Mesos__Internal__StatusUpdateMessage *m, struct status_update *ret, struct arena *a)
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
    if (s->has_data) read_image(s->data, ret, a);
    if (s->labels) read_labels(s->labels, ret);
    if (ret->reason >= 0) ret->reason_name = proto_enum_name(&mesos__task_status__reason__descriptor, ret->reason);
    ret->has_uuid = u->has_uuid && u->uuid.len == sizeof(ret->uuid) && agent && from_agent(m);
    if (ret->has_uuid) memcpy(ret->uuid, u->uuid.data, sizeof(ret->uuid));
}
