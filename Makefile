# aurora-scheduler: everything starts here. `make help` lists the targets.
#
# Each top-level folder of sources is a module with a static library of its own. Four builds side by side:
#   build/        release                   (make)
#   build/asan/   address and undefined     (make asan)
#                 behaviour sanitizers
#   build/tsan/   thread sanitizer          (make tsan)
#   build/fuzz/   libFuzzer                 (make fuzz; needs clang)

MODE ?= release
GEN := build/gen
B := $(if $(filter release,$(MODE)),build,build/$(MODE))
OBJ := $(B)/obj

CC ?= cc
PYTHON ?= /usr/bin/python3
JOBS ?= $(shell nproc)
# Builds run in a second make, once missing packages are installed: this one has already looked for headers, and may run without -j.
SUBMAKE = $(MAKE) --no-print-directory $(if $(findstring -j,$(MAKEFLAGS)),,-j$(JOBS))
# Only CI sets WERROR: a warning that a newer compiler adds must not break a user's build.
WARN := -Wall -Wextra $(if $(WERROR),-Werror) -Wshadow -Wmissing-prototypes -Wstrict-prototypes -Wpointer-arith -Wvla -Wformat-security
include admin/packaging/libraries.mk
override CPPFLAGS += -I. -I$(GEN) $(LIBRARY_CPPFLAGS) -D_GNU_SOURCE
CFLAGS ?= -O2 -g
# On arm64, a fused multiply-add would round differently than other machines and Aurora do.
override CFLAGS += -std=gnu11 -fno-strict-aliasing -fno-omit-frame-pointer -ffp-contract=off

# Debian's hardening. The C library checks sizes only in optimized code, and a packager may have chosen another level.
ifeq ($(MODE),release)
IS_OPTIMIZED := $(filter-out -O0,$(lastword $(filter -O%,$(CFLAGS))))
FORTIFY := $(if $(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
HARDENING := -fstack-protector-strong -fstack-clash-protection $(if $(IS_OPTIMIZED),$(FORTIFY))
override LDFLAGS += -Wl,-z,relro,-z,now
# All symbols are bound at the start, so calls need no stubs.
HARDENING += -fno-plt
endif

# Line tables are enough for the reports of sanitizers, and compile faster than all debug information.
# If a run of tsan or fuzz is shorter than its build, SANITIZED_OPT=-O0 halves the time.
SANITIZED_OPT ?= -O1
ifeq ($(MODE),asan)
override CFLAGS += -O0 -g1 -fsanitize=address,undefined -fno-sanitize-recover=all -DSANITIZED=1
override LDFLAGS += -fsanitize=address,undefined
endif
ifeq ($(MODE),tsan)
override CFLAGS += $(SANITIZED_OPT) -g1 -fsanitize=thread -DSANITIZED=1
override LDFLAGS += -fsanitize=thread
endif
ifeq ($(MODE),fuzz)
CC := clang
override CFLAGS += $(SANITIZED_OPT) -g1 -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -DSANITIZED=1
override LDFLAGS += -fsanitize=address,undefined
endif

MODULES := core core/platform net log zk mesos mesos/local admin admin/client
# In link order: each library is followed by those that it uses. Programs and tests take what they need from the archives.
lib = $(B)/lib$(subst /,_,$(1)).a
LIBS_core := $(call lib,core)
# The platform calls the core, and the core needs the platform's tables. So both stand twice, and rules link them with $+.
LIBS_platform := $(foreach pass,1 2,$(call lib,core/platform) $(LIBS_core))
LIBS_net := $(call lib,net) $(LLHTTP_ARCHIVE) $(LIBS_core)
LIBS_log := $(call lib,log) $(LIBS_core)
LIBS_zk := $(call lib,zk) $(LIBS_core)
LIBS_mesos := $(call lib,mesos) $(LIBS_net)
LIBS_local := $(call lib,mesos/local) $(LIBS_mesos)
LIBS_client := $(call lib,admin/client) $(call lib,log) $(call lib,zk) $(LIBS_net)
LIBS_admin := $(call lib,admin) $(call lib,log) $(call lib,zk) $(LIBS_mesos) $(LIBS_platform)
LIBS_core_deps := -lyaml -lm

PROTOS := $(wildcard mesos/*.proto log/*.proto)
PROTO_C := $(PROTOS:%.proto=$(GEN)/%.pb-c.c)
PROTO_H := $(PROTO_C:.c=.h)
API_PARTS := $(patsubst %,core/thrift/idl/%.thrift,aurora scheduler platform)
GEN_H := $(GEN)/api.gen.h $(GEN)/build_info.h $(GEN)/scripts.gen.h $(PROTO_H)
# An unpacked archive may be inside another project's repository.
GIT := $(if $(wildcard .git),git,false)
# What /vars says about the build. The date is that of the commit, so that two builds of a commit are equal.
BUILD_INFO := $(shell $(GIT) log -1 --format='%H %cd' --date=format:'%Y-%m-%d %H:%M:%S' 2>/dev/null || echo unknown - -)
# Between releases the file VERSION has a suffix: 1.2.0-dev. The commit that removes it is the release 1.2.0, with the tag v1.2.0.
# A build of a later commit than the file's last change adds its distance and its id: 1.2.0-dev-15-g0123abc.
VERSION_COMMIT := $(shell $(GIT) log -1 --format=%H -- VERSION 2>/dev/null)
VERSION := $(shell cat VERSION)$(if $(VERSION_COMMIT),$(shell n=$$(git rev-list --count $(VERSION_COMMIT)..HEAD); \
    [ "$$n" = 0 ] || echo "-$$n-g$$(git rev-parse --short HEAD)"))
BUILD_TAG := $(if $(findstring -,$(VERSION)),,v$(VERSION))
# Debian sorts 1.2.0~dev before 1.2.0.
DEB_VERSION := $(subst -,+,$(subst -dev,~dev,$(VERSION)))
# The last release before this commit.
RELEASE_COMMIT = $(shell PYTHONPATH=test/lib $(PYTHON) -B -c 'from releases import RELEASES; print(RELEASES[-1])')

# The files below directory $(1), at any depth, that match the pattern $(2).
files_below = $(wildcard $(1)/$(2)) $(foreach d,$(wildcard $(1)/*/.),$(call files_below,$(d:/.=),$(2)))
# The sources of a module, its subfolders included. core/platform, mesos/local and admin/client are modules of their own.
module_files = $(filter-out $(addsuffix /%,$(filter $(1)/%,$(MODULES))),\
    $(call files_below,$(1),*.$(2)))
module_src = $(filter-out admin/server/main.c mesos/local/main.c mesos/agent/names/main.c mesos/agent/output/main.c mesos/agent/transfer/main.c admin/client/main.c,$(call module_files,$(1),c))
module_gen = $(if $(filter core,$(1)),$(GEN)/api.gen.c) $(if $(filter admin,$(1)),$(GEN)/assets.c) $(filter $(patsubst %.proto,$(GEN)/%.pb-c.c,$(wildcard $(1)/*.proto)),$(PROTO_C))
module_obj = $(patsubst %.c,$(OBJ)/%.o,$(call module_src,$(1))) $(patsubst $(GEN)/%.c,$(OBJ)/gen/%.o,$(call module_gen,$(1)))

PROGRAMS := $(B)/aurora-scheduler $(B)/mesos-local $(B)/aurora $(B)/aurora_admin $(B)/aurora-output $(B)/aurora-volume \
    $(B)/aurora-edge $(B)/aurora-names $(B)/aurora-setup $(B)/aurora-addresses
MESOS_SHARE := build/share/mesos
UNIT_SRC := $(wildcard test/unit/*/*.c)
# test/unit/core/store.c becomes the program core_store.
unit_name = $(subst /,_,$(patsubst test/unit/%.c,%,$(1)))
UNIT := $(foreach s,$(UNIT_SRC),$(B)/test/$(call unit_name,$(s)))
SIM_SRC := $(wildcard test/sim/*.c)
SIM := $(patsubst test/sim/%.c,$(B)/test/sim_%,$(SIM_SRC))
SIMLIB_OBJ := $(patsubst %.c,$(OBJ)/%.o,$(wildcard test/sim/lib/*.c))
FUZZ_SRC := $(wildcard test/fuzz/*.c)
FUZZ := $(patsubst test/fuzz/%.c,$(B)/test/fuzz_%,$(FUZZ_SRC))
TOOL_SRC := $(wildcard test/lib/tool_*.c)
TOOLS := $(patsubst test/lib/tool_%.c,$(B)/test/tool_%,$(TOOL_SRC))
BENCH_SRC := $(wildcard test/bench/*.c)
BENCH := $(patsubst test/bench/%.c,$(B)/test/bench_%,$(BENCH_SRC))
BENCHLIB_OBJ := $(patsubst %.c,$(OBJ)/%.o,$(wildcard test/bench/lib/*.c))
# Stands in for core/platform in the tests of the scheduler alone.
NO_PLATFORM := $(OBJ)/test/lib/no_platform.o
TESTLIB_SRC := $(filter-out $(TOOL_SRC) test/lib/no_platform.c,$(wildcard test/lib/*.c))
# An archive, so that a test takes only what it uses and needs only the modules that it may use.
TESTLIB := $(B)/libtest.a

# A step that fails or is interrupted must not leave a file that looks current.
.DELETE_ON_ERROR:
.PHONY: all reference run run-ha demo test test-mesos test-aurora stress-tests asan tsan sim fuzz fuzz-build bench tidy format check-layers install dist deb test-package version tag clean help deps deps-ha deps-quick deps-test deps-deb deps-bench unit check
.DEFAULT_GOAL := all

all: $(PROGRAMS) $(MESOS_SHARE)/start ## build the programs into build/

# ---- generated sources ----
$(GEN)/libraries-found:
	@CC="$(CC) $(CPPFLAGS)" PKG_CONFIG="$(PKG_CONFIG)" sh admin/packaging/check-libraries $(sort $(PC_SERVER) $(PC_CLIENT))
	@mkdir -p $(@D) && touch $@
$(GEN_H) $(GEN)/ui/index.html: | $(GEN)/libraries-found
$(GEN)/api.thrift: core/thrift/idl/join.py $(API_PARTS)
	@mkdir -p $(GEN)
	@$(PYTHON) $^ > $@
$(GEN)/api.gen.h: $(GEN)/api.thrift core/thrift/idl/storage.thrift core/thrift/idl/gen.py core/thrift/idl/limits.ini
	@thrift --gen xml:merge -I $(GEN) -out $(GEN) core/thrift/idl/storage.thrift
	@$(PYTHON) core/thrift/idl/gen.py $(GEN)/storage.xml $(GEN)
$(GEN)/api.gen.c: $(GEN)/api.gen.h ;
$(GEN)/%.pb-c.h $(GEN)/%.pb-c.c: %.proto
	@mkdir -p $(@D)
	@protoc-c -I. --c_out=$(GEN) $<

# Each script NAME.sh becomes the string SCRIPT_NAME. The formula of the disk's reserve becomes a macro.
$(GEN)/scripts.gen.h: core/launch/scripts/embed.sed $(wildcard core/launch/scripts/*) $(call files_below,mesos/local/agent,*.sh) \
    admin/client/task/enter_container.sh \
    $(patsubst %,mesos/agent/scripts/%.sh,kept_directories fill rescue waiting_room image_volumes guarded_pull)
	@mkdir -p $(@D)
	@for script in $(filter %.sh,$^); do \
	    printf '#define SCRIPT_%s \\\n' "$$(basename $$script .sh | tr a-z A-Z)"; sed -f $< $$script; echo; \
	    printf '#define SHORT_%s \\\n' "$$(basename $$script .sh | tr a-z A-Z)"; \
	    sed -f $(<D)/shorten.sed -f $< $$script; echo; done > $@
	@sed -n "s/^DISK_RESERVE='\(.*\)'$$/#define DISK_RESERVE(bytes) (\1)/p" mesos/agent/scripts/guarded_pull.sh >> $@

# The web interface: admin/ui becomes a folder of files for the browser, and that a table in the program.
$(GEN)/ui/index.html: $(call files_below,admin/ui,*)
	@$(PYTHON) admin/ui/bundle.py $(@D)
$(GEN)/assets.c: $(GEN)/ui/index.html admin/api/http/assets.py
	@$(PYTHON) admin/api/http/assets.py $(GEN)/ui > $@

$(GEN)/build_info.h: FORCE
	@mkdir -p $(@D)
	@printf '#define BUILD_%s "%s"\n' VERSION '$(VERSION)' REVISION '$(word 1,$(BUILD_INFO))' DATE '$(word 2,$(BUILD_INFO))' \
	    TIME '$(word 3,$(BUILD_INFO))' TAG '$(BUILD_TAG)' > $@.$$$$ && \
	    if cmp -s $@.$$$$ $@; then rm $@.$$$$; else mv $@.$$$$ $@; fi
.PHONY: FORCE

# ---- objects ----
# Sources are compiled after all headers have been generated; the dependency files do the rest.
$(OBJ)/%.o: %.c | $(GEN_H)
	@mkdir -p $(@D)
	@echo "  CC $<"
	@$(CC) $(CPPFLAGS) $(HARDENING) $(CFLAGS) $(WARN) -MMD -MP -c $< -o $@
# Generated sources and those of libraries are compiled without our warnings.
$(OBJ)/gen/%.o: $(GEN)/%.c | $(GEN_H)
	@mkdir -p $(@D)
	@$(CC) $(CPPFLAGS) $(HARDENING) $(CFLAGS) -w -MMD -MP -c $< -o $@
$(OBJ)/llhttp/%.o: /usr/share/llhttp/%.c
	@mkdir -p $(@D)
	@$(CC) $(CPPFLAGS) $(HARDENING) $(CFLAGS) -w -MMD -MP -c $< -o $@
archive = rm -f $@.new && ar qcs $@.new $^ && mv $@.new $@
$(B)/libllhttp.a: $(patsubst %,$(OBJ)/llhttp/%.o,api http llhttp)
	@$(archive)
define module_rules
$(call lib,$(1)): $(call module_obj,$(1))
	@mkdir -p $$(@D)
	@$$(archive)
endef
$(foreach r,$(MODULES),$(eval $(call module_rules,$(r))))
ifeq ($(MODE),asan)
# Tests limit the work of a step: test/lib/work.h.
$(OBJ)/core/%.o $(OBJ)/admin/api/%.o: override CFLAGS += -fsanitize-coverage=trace-pc
$(call lib,core): $(OBJ)/test/lib/work.o
# Optimize only the code that runs for longer than it compiles, and the counted code, whose limits assume -O1.
$(foreach d,core admin/api log gen test/lib test/sim,$(OBJ)/$(d)/%.o): override CFLAGS += -O1
$(OBJ)/test/unit/%.o: override CFLAGS += -Og
# The release build checks the warnings.
WARN := -w
endif

# ---- programs ----
$(B)/aurora-scheduler: $(OBJ)/admin/server/main.o $(LIBS_admin)
	@$(CC) $(CFLAGS) $(LDFLAGS) $+ $(LDLIBS) -o $@
$(B)/mesos-local: $(OBJ)/mesos/local/main.o $(LIBS_local)
	@$(CC) $(CFLAGS) $(LDFLAGS) $^ $(LDLIBS) $(LDLIBS_volume) -o $@
OUTPUT_PARTS := $(OBJ)/mesos/agent/output/main.o $(call lib,mesos) $(LIBS_core)
LDLIBS_output = $(call pkg_config,--libs libprotobuf-c) -lpthread -lm
$(B)/aurora-output: $(OUTPUT_PARTS)
	@$(CC) $(CFLAGS) $(LDFLAGS) $^ $(LDLIBS_output) -o $@
NAMES_PARTS := $(OBJ)/mesos/agent/names/main.o $(LIBS_mesos)
LDLIBS_names = $(call pkg_config,--libs libuv openssl) -lm
$(B)/aurora-names: $(NAMES_PARTS)
	@$(CC) $(CFLAGS) $(LDFLAGS) $^ $(LDLIBS_names) -o $@
VOLUME_PARTS := $(OBJ)/mesos/agent/transfer/main.o $(LIBS_mesos)
$(B)/aurora-volume: $(VOLUME_PARTS)
	@$(CC) $(CFLAGS) $(LDFLAGS) $^ $(LDLIBS_volume) -o $@
# One executable zip file of the Python package.
$(B)/aurora-edge: $(wildcard admin/edge/*.py)
$(B)/aurora-setup: $(call files_below,admin/setup,*.py) admin/edge/text.py admin/addresses/policy.py
$(B)/aurora-addresses: $(wildcard admin/addresses/*.py admin/edge/*.py)
$(B)/aurora-edge $(B)/aurora-setup $(B)/aurora-addresses: $(B)/aurora-%:
	@rm -rf $(OBJ)/$* && mkdir -p $(OBJ)/$* && tar -C admin -c $(^:admin/%=%) | tar -C $(OBJ)/$* -x
	@$(PYTHON) -m zipapp $(OBJ)/$* --main $*.main:main --python '/usr/bin/env python3' --output $@.new
	@chmod 755 $@.new && mv $@.new $@
$(B)/aurora: $(OBJ)/admin/client/main.o $(LIBS_client)
	@$(CC) $(CFLAGS) $(LDFLAGS) $^ $(LDLIBS_client) -o $@
# The evaluator of .aurora files. Debian does not package pystachio, so pip fetches it; everything else builds without it.
EVALUATOR := admin/client/jobfile/aurora/python
$(B)/aurora: | $(patsubst $(EVALUATOR)/%,$(B)/python/%,$(wildcard $(EVALUATOR)/*.py)) $(B)/python/pystachio
$(B)/python/%.py: $(EVALUATOR)/%.py
	@install -Dm644 $< $@
$(B)/python/pystachio: $(EVALUATOR)/requirements.txt
	@mkdir -p $(@D)
	@$(PYTHON) -m pip install --upgrade --no-deps --no-compile --retries 1 --timeout 10 --target $(@D) -r $< >$(B)/pip.log 2>&1 || \
	    echo "warning: pip could not install pystachio, which .aurora job files need; see $(B)/pip.log" >&2
$(B)/aurora_admin: $(B)/aurora
	@ln -sf aurora $@
# The directory that is installed as share/aurora-mesos. The scripts look for their settings beside themselves, so tests run them here.
MESOS_COMMANDS := $(addprefix mesos/agent/scripts/,start make-bundles zookeeper)
MESOS_FILES := $(wildcard mesos/agent/scripts/*.sh $(addprefix admin/packaging/,mesos/*.flags mesos/*.json mesos/*.conf zookeeper/*)) VERSION
$(MESOS_SHARE)/start: $(MESOS_COMMANDS) $(MESOS_FILES)
	@rm -rf $(@D) && install -Dm644 -t $(@D) $(MESOS_FILES) && install -m755 -t $(@D) $(MESOS_COMMANDS)

# ---- tests: a unit test is linked with the modules that the module in its path may use ----
$(TESTLIB): $(TESTLIB_SRC:%.c=$(OBJ)/%.o)
	@$(archive)
# There are hundreds of these programs, and mold links them faster.
UNIT_LINKER := $(if $(shell command -v mold),-fuse-ld=mold)
UNIT_LDLIBS_core := $(LIBS_core_deps)
UNIT_LDLIBS_platform := $(LIBS_core_deps)
UNIT_LDLIBS_client := $(LDLIBS_client)
define unit_rule
$(B)/test/$(call unit_name,$(1)): $(1:%.c=$(OBJ)/%.o) $(if $(filter platform admin client,$(2)),,$(NO_PLATFORM)) $(TESTLIB) $(LIBS_$(2))
	@mkdir -p $$(@D)
	@$$(CC) $$(CFLAGS) $$(UNIT_LINKER) $$(LDFLAGS) $$+ -lcmocka $$(or $$(UNIT_LDLIBS_$(2)),$$(LDLIBS)) -o $$@
endef
$(foreach s,$(UNIT_SRC),$(eval $(call unit_rule,$(s),$(notdir $(patsubst %/,%,$(dir $(s)))))))
# A simulation intercepts each function for which test/sim/lib defines a __wrap_. LMDB and ZooKeeper's client are linked
# statically, so that this covers their calls too.
SIM_PARTS = $(SIMLIB_OBJ) $(OBJ)/test/sim/small_journal.o $(OBJ)/test/sim/fixed_image.o $(TESTLIB) $(LIBS_admin)
sim_link = $(LDFLAGS) $$(nm $(filter %.o,$(1)) | sed -n 's/.* T __wrap_/-Wl,--wrap=/p') $(1) -lcmocka \
    -l:liblmdb.a -l:libzookeeper_st.a $(filter-out -llmdb -lzookeeper_st,$(LDLIBS))
SIM_LINK = $(call sim_link,$(SIM_PARTS))
SIM_CC = $(CC) $(CPPFLAGS) -DJOURNAL_BYTES=1048576UL $(CFLAGS)
$(OBJ)/test/sim/small_journal.o: log/disk/journal.c
	@mkdir -p $(@D)
	@$(SIM_CC) $(WARN) -MMD -MP -c $< -o $@
$(OBJ)/test/sim/fixed_image.o: core/store/image.c | $(GEN_H)
	@mkdir -p $(@D)
	@$(SIM_CC) -iquote test/sim/lib $(WARN) -MMD -MP -c $< -o $@
# These run whole processes, or use the platform. The others are linked with the scheduler's core alone.
SIM_WHOLE := $(addprefix $(B)/test/sim_,log_cluster sched_cluster causes releases release_traces editions \
    passwords meetings)
$(SIM_WHOLE): $(B)/test/sim_%: $(OBJ)/test/sim/%.o $(SIM_PARTS)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $< $(SIM_LINK) -o $@
$(B)/libsim.a: $(SIMLIB_OBJ)
	@$(archive)
$(B)/test/sim_%: $(OBJ)/test/sim/%.o $(NO_PLATFORM) $(B)/libsim.a $(TESTLIB) $(LIBS_core)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $(LDFLAGS) $^ -lcmocka $(LIBS_core_deps) -o $@
.PHONY: sim-planted
sim-planted: $(addprefix $(B)/test/sim_,log_cluster sched_cluster causes liveness availability releases) ## check that the simulations catch planted bugs
	@PYTHONPATH=test $(PYTHON) -B test/sim/planted.py --compiler="$(SIM_CC)" --link="$(SIM_LINK)" \
	    --objects=$(OBJ)/test/sim --programs=$(B)/test --only=$(ONLY)
$(B)/test/tool_%: $(OBJ)/test/lib/tool_%.o $(LIBS_admin) $(call lib,mesos/local)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $(LDFLAGS) $(filter %.o,$^) $(call lib,mesos/local) $(LIBS_admin) $(LDLIBS) -o $@
$(B)/test/tool_metered: $(addprefix $(OBJ)/,test/lib/tool_metered.o test/lib/work.o admin/server/main.o) $(LIBS_admin)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $(LDFLAGS) -Wl,--wrap=looplag_start,--wrap=looplag_stop,--wrap=uv_queue_work $+ $(LDLIBS) -o $@
$(B)/test/bench_%: $(OBJ)/test/bench/%.o $(BENCHLIB_OBJ) $(LIBS_admin)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $(LDFLAGS) $(filter %.o,$^) $(LIBS_admin) $(LDLIBS) -o $@
# Counted work runs on the simulations' machines, without their observers.
WORK_MODELS := checker cluster disk file_limit ledger loop loop_tcp majority network sockets system thread world zookeeper
$(B)/test/bench_work: $(patsubst %.c,$(OBJ)/%.o,$(wildcard test/bench/work/*.c) $(WORK_MODELS:%=test/sim/lib/%.c)) $(LIBS_admin)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) -Wl,--defsym=__real_membership_entry_decode=membership_entry_decode $(call sim_link,$+) -o $@
$(B)/test/fuzz_client_%: $(OBJ)/test/fuzz/client_%.o $(LIBS_client)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $(LDFLAGS) -fsanitize=fuzzer $^ $(LDLIBS_client) -o $@
$(B)/test/fuzz_%: $(OBJ)/test/fuzz/%.o $(LIBS_admin)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $(LDFLAGS) -fsanitize=fuzzer $(filter %.o,$^) $(LIBS_admin) $(LDLIBS) -o $@
.PRECIOUS: $(OBJ)/%.o $(OBJ)/gen/%.o

unit: $(UNIT) $(SIM) $(TOOLS) all
# What CI runs under sanitizers. The simulations do so only in the tier "full".
.PHONY: ci-programs
ci-programs: $(UNIT) $(B)/test/tool_metered all
check: ## run only the unit tests, under sanitizers (quick)
	+@$(SUBMAKE) MODE=asan unit
	@$(PYTHON) test/run.py --build build/asan --only unit
asan: ## build everything with AddressSanitizer and UndefinedBehaviorSanitizer
	+@$(SUBMAKE) MODE=asan unit
test: deps-quick ## run the unit tests and the quick end-to-end tests; ends with "N passed, M failed, K skipped"
	+@$(SUBMAKE) unit
	@$(PYTHON) test/run.py --build build --tier quick $(TEST_OPTIONS)
.PHONY: test-ci test-all last-release slow-checks machine-image
IS_ROOT = $(filter 0,$(shell id -u))
last-release: deps-test
	@$(PYTHON) -B test/lib/releases.py
test-ci: last-release build/syslog-ng/installed ## run the tests that CI adds to `make test`; needs the git history
	+@$(SUBMAKE) unit
	+@$(SUBMAKE) MODE=asan ci-programs
	@$(PYTHON) test/run.py --build build --build build/asan --tier ci $(TEST_OPTIONS)
test-all: last-release build/syslog-ng/installed build/pg-cron/installed ## run everything that needs no real Mesos; with TEST_OPTIONS, only the tests
	+@$(SUBMAKE) unit
	+@$(SUBMAKE) MODE=asan unit
	+@$(if $(IS_ROOT),$(SUBMAKE) machine-image)
	+@$(if $(TEST_OPTIONS),,$(SUBMAKE) slow-checks)
	@$(PYTHON) test/run.py --build build --build build/asan $(if $(IS_ROOT),--listed-skips-only) $(TEST_OPTIONS)
# The tests that start machines need root, and have no network with which to build their Debian, or a release.
machine-image: all
	@$(call install_missing,mmdebstrap)
	@BUILD=$(abspath $(B)) $(PYTHON) -B test/lib/debian_image.py
	@$(PYTHON) -B test/lib/releases.py HIDES_VOLUMES
	@$(PYTHON) -B test/lib/releases.py RESETS_VOLUMES
slow-checks:
	+@$(SUBMAKE) check-layers tidy lint CHANGED=1
	+@$(SUBMAKE) bench ONLY=work
# The modules of a list in test/lib/tiers.py, with commas between.
modules_of = $(shell PYTHONPATH=test/lib $(PYTHON) -B -c 'import tiers; print(",".join(tiers.$(1)))')
.PHONY: mesos-programs
mesos-programs: has-mesos last-release build/pg-cron/installed
	@$(call install_missing,user-mode-linux kmod mmdebstrap)
	+@$(SUBMAKE) deb
	@$(PYTHON) -B test/lib/releases.py LAST deb
	@BUILD=build $(PYTHON) -B test/lib/setup_cluster.py
# $(1): the modules, $(2): not empty for a host with cgroups v2.
run_on_mesos = TEST_MESOS_BIN="$(MESOS_BIN)" $(if $(2),$(PYTHON) test/cgroups_v2.py) \
    $(PYTHON) test/run.py --build build --only e2e --tier all,mesos --listed-skips-only --match "$(1)"
ON_V2 = $(filter v2,$(CGROUPS))
MESOS_TESTS = $(call modules_of,$(if $(ON_V2),ON_CGROUPS_V2,ON_MESOS + tiers.WITH_GUEST))
test-mesos: mesos-programs ## run all modules that can use a real Mesos: make test-mesos MESOS_BIN=/usr/sbin [ONLY=test_routes] [CGROUPS=v2]
	@$(call run_on_mesos,$(or $(ONLY),$(MESOS_TESTS)),$(ON_V2)) --jobs 1
test-aurora: has-aurora deps-test ## move from Java Aurora and back: make test-aurora AURORA_BIN=DIR
	+@$(SUBMAKE) all
	@AURORA_BIN="$(AURORA_BIN)" BUILD=build PYTHONPATH=test/lib $(PYTHON) -B test/java_aurora.py -v $(if $(ONLY),-k $(ONLY))
.PHONY: has-mesos has-aurora has-mysql release-check
has-mesos:
	@test -x "$(MESOS_BIN)/mesos-master" || { echo 'MESOS_BIN must be the directory of mesos-master (got "$(MESOS_BIN)")' >&2; exit 2; }
has-aurora:
	@test -x "$(AURORA_BIN)/mesos-log" || { echo 'AURORA_BIN must have Java Aurora (aurora-scheduler, recovery-tool) and mesos-log (got "$(AURORA_BIN)")' >&2; exit 2; }
has-mysql:
	@test -x "$(MYSQL_BIN)/mysqld" || { echo 'MYSQL_BIN must be the directory of mysqld of MySQL (got "$(MYSQL_BIN)")' >&2; exit 2; }
# The caller's variables, such as ONLY or SEED, would narrow a step, so the check gets none of them.
release-check: has-mesos has-aurora has-mysql ## what a release must pass, as root: make release-check MESOS_BIN=DIR AURORA_BIN=DIR MYSQL_BIN=DIR [STEPS=ci,java]
	@test "$(IS_ROOT)" || { echo 'release-check needs root; otherwise tests would be skipped' >&2; exit 2; }
	@env $(addprefix -u ,MAKEFLAGS MAKELEVEL ONLY SEED FIRST TEST_OPTIONS FILES OPERATIONS PACKAGES BUILD PYTHONPATH) \
	    MESOS_BIN="$(abspath $(MESOS_BIN))" AURORA_BIN="$(abspath $(AURORA_BIN))" MYSQL_BIN="$(abspath $(MYSQL_BIN))" \
	    $(PYTHON) -B test/release_check.py --only "$(STEPS)" --side-by-side $(or $(SIDE_BY_SIDE),1)
.PHONY: tsan-build
tsan-build: deps-test
	+@$(SUBMAKE) MODE=tsan build/tsan/aurora-scheduler build/tsan/mesos-local
tsan: tsan-build ## run the whole program under ThreadSanitizer
	@$(PYTHON) test/run.py --build build/tsan --only e2e --match test_threads
stress-tests: last-release ## run end-to-end tests N times in a row on a busy machine: make stress-tests N=10 ONLY=test_ha,test_quorum
	+@$(SUBMAKE) unit
	@$(PYTHON) test/run.py --build build --only e2e --busy --repeat $(or $(N),10) --match "$(ONLY)"
chaos: deps-test ## random faults on real processes in network namespaces, as root: make chaos FAULTS=500
	+@$(SUBMAKE) all
	@$(PYTHON) test/chaos.py faults --build build --faults $(or $(FAULTS),500) --schedulers $(or $(SCHEDULERS),3) $(if $(SEED),--seed $(SEED))
steady: deps-test ## busy CPUs and a million-task launch must cause no failover, as root: make steady MINUTES=30
	+@$(SUBMAKE) all
	@$(PYTHON) test/chaos.py steady --build build --minutes $(or $(MINUTES),30)
.PHONY: chaos steady
sim: ## run the simulations: make sim SEEDS=1000
	+@$(SUBMAKE) MODE=asan unit
	@$(PYTHON) test/run.py --build build/asan --only sim --seeds $(or $(SEEDS),1000)
fuzz-build:
	+@$(SUBMAKE) MODE=fuzz fuzz-programs
.PHONY: fuzz-programs
fuzz-programs: $(FUZZ)
fuzz: fuzz-build ## run every fuzzer: make fuzz SECONDS_EACH=20 SEED=1
	@$(PYTHON) test/fuzz/run.py --build build/fuzz --seconds $(or $(SECONDS_EACH),20) $(if $(SEED),--seed $(SEED))
bench-programs: $(BENCH) $(B)/test/bench_work $(B)/test/tool_metered
.PHONY: bench-programs
bench: deps-bench ## measure, side by side with the disk, nginx, etcd, NOMAD=PATH, COMPOSE=PATH and TRAEFIK=PATH: make bench ONLY=log,http
	+@$(SUBMAKE) all bench-programs
	@$(PYTHON) test/bench/bench.py --build build $(if $(ONLY),--only $(ONLY))
run: deps ## start a small Mesos cluster and a scheduler, and run docs/examples/hello.json
	+@$(SUBMAKE) all
	@$(PYTHON) admin/trial/run.py --build build $(if $(PORTS),--ports $(PORTS)) $(TRIAL_OPTIONS)
run-ha: deps-ha ## start three schedulers with a ZooKeeper, kill the leader, and measure the failover
	+@$(SUBMAKE) all
	@$(PYTHON) docs/examples/run_ha.py --build build
demo: deps-ha ## watch updates, a rollback, a failover, a drain, a preemption and a cron job
	+@$(SUBMAKE) all
	@$(PYTHON) docs/examples/demo.py --build build

# ---- style ----
LINTED = $(foreach r,$(MODULES),$(call module_files,$(r),c)) $(UNIT_SRC) \
    $(wildcard $(foreach d,sim sim/lib fuzz bench bench/lib bench/work lib,test/$(d)/*.c))
FORMATTED = $(LINTED) $(foreach r,$(MODULES),$(call module_files,$(r),h)) \
    $(wildcard $(foreach d,unit/local sim/lib bench/lib bench/work lib,test/$(d)/*.h))
check-layers: ## fail when a module includes or calls what it may not
	@$(PYTHON) test/check_layers.py
format: ## rewrite the sources in the project's format
	@clang-format -i $(FORMATTED)
reference: all ## write docs/reference/ from the tables in the sources and the clients' help
	@$(PYTHON) docs/reference/generate.py docs/reference $(B)
tidy: compile_commands.json ## check format, headers, language, and run clang-tidy
	@clang-format --dry-run --Werror $(FORMATTED)
	@WITH_LINT=$(if $(FILES),,$(filter lint,$(MAKECMDGOALS))) SKIP_UNCHANGED=$(CHANGED) \
	    $(PYTHON) -B test/tidy.py $(CPPFLAGS)
LINT_TOOLS := build/lint/tools
.PHONY: lint lint-record deps-lint
deps-lint: $(LINT_TOOLS)/installed
lint: $(GEN_H) deps-lint ## lint and type-check new files, or some: make lint FILES="a.c b.py"
	@$(PYTHON) test/lint/lint.py --cflags="$(CPPFLAGS) -std=gnu11" $(if $(SINCE_RELEASE),--analyzed=$(RELEASE_COMMIT)) \
	    $(if $(CHANGED),--changed) $(if $(QUICK_LINT),--quick) $(LINT_OPTIONS) $(FILES)
lint-record: ## lint every file, and record the commit, so that CI lints only what changes after it
	+@$(MAKE) --no-print-directory -j1 tidy lint QUICK_LINT=1 CHANGED= FILES= LINT_OPTIONS=--record
$(LINT_TOOLS)/installed: test/lint/requirements.txt test/lint/package.json
	@$(call install_missing,clang-tidy shellcheck python3-venv $(if $(shell command -v npm),,npm))
	@$(PYTHON) -m venv $(@D) && $(@D)/bin/pip install --quiet -r test/lint/requirements.txt
	@cp test/lint/package.json $(@D) && cd $(@D) && npm install --loglevel=error --ignore-scripts --no-audit --no-fund
	@touch $@
compile_commands.json: $(GEN_H) Makefile $(LINTED)
	@$(PYTHON) test/compile_commands.py "$(CC) $(CPPFLAGS) $(CFLAGS) $(WARN)" $(LINTED) > $@

# ---- Debian packages ----
PKGS_BUILD := gcc make libc6-dev pkgconf libuv1-dev $(PKG_LLHTTP) libprotobuf-c-dev protobuf-c-compiler $(PKG_ZOOKEEPER) \
    liblmdb-dev libcjson-dev libpcre2-dev libyaml-dev thrift-compiler zlib1g-dev libdeflate-dev libisal-dev libssl-dev libkrb5-dev \
    libzstd-dev $(PKG_CURL) libldns-dev libarchive-dev libsqlite3-dev libsystemd-dev uthash-dev python3 python3-pip curl tzdata esbuild node-react node-react-dom node-diff
# The simulations and the first releases cannot link with ZooKeeper's runtime library alone, as the programs can (libraries.mk).
PKGS_QUICK := $(PKGS_BUILD) libcmocka-dev libzookeeper-st-dev zookeeper default-jre-headless bsh libcurator-recipes-java \
    python3-thrift python3-kazoo python3-jsonschema openapi-specification git libfaketime iproute2 nftables mold
PKGS_TEST := $(PKGS_QUICK) libnss-wrapper clang clang-tidy clang-format libclang-rt-dev nginx-light haproxy wrk \
    chromium chromium-driver python3-selenium fonts-inter prometheus python3-venv \
    zsh fish unzip jq spin systemd mandoc monit supervisor zookeeperd krb5-kdc krb5-admin-server krb5-user \
    podman catatonit containernetworking-plugins iptables busybox-static strace \
    $(if $(shell command -v dockerd),,docker.io) $(if $(shell command -v runc),,runc)
PKGS_TEST += docker-registry xz-utils zstd
PKGS_TEST += acl bind9-dnsutils dnsmasq-base redis-server python3-redis slirp4netns uidmap
PKGS_TEST += python3-django python3-gunicorn python3-rq python3-whitenoise dbus
PKGS_TEST += mariadb-client mariadb-server-core postgresql python3-psycopg2 restic
PKGS_TEST += attr btrfs-progs lego pebble rclone xfsprogs
PKGS_DEB := $(PKGS_BUILD) build-essential debhelper dpkg-dev lintian mmdebstrap unzip
PKGS_BENCH := $(PKGS_TEST) etcd-server dnsperf valgrind python3-yaml
PKGS_HA := $(PKGS_BUILD) zookeeper default-jre-headless
install_missing = sh admin/packaging/install-packages $(1)
deps: ## install missing Debian packages (build)
	@$(call install_missing,$(PKGS_BUILD))
deps-ha: ## install missing Debian packages (run-ha)
	@$(call install_missing,$(PKGS_HA))
deps-quick: ## install missing Debian packages (make test)
	@$(call install_missing,$(PKGS_QUICK))
deps-test: ## install missing Debian packages (all tests)
	@$(call install_missing,$(PKGS_TEST))
	+@$(MAKE) -s --no-print-directory build/test-tools/installed build/axe-core/installed
# What the tests need and Debian does not package.
build/test-tools/installed: test/requirements.txt
	@$(PYTHON) -m venv $(@D) && $(@D)/bin/pip install --quiet -r $<
	@touch $@
build/axe-core/installed:
	@$(call install_missing,$(if $(shell command -v npm),,npm))
	@mkdir -p $(@D) && cd $(@D) && tar -xzf "$$(npm pack --loglevel=error axe-core@4)" package/axe.min.js
	@touch $@
# Only unpacked, because installing it would replace the machine's own syslog daemon.
build/syslog-ng/installed: | deps-test
	@mkdir -p $(@D) && cd $(@D) && rm -f *.deb && { apt-get download -qq syslog-ng-core || \
	    { apt-get update -qq && apt-get download -qq syslog-ng-core; }; } && dpkg-deb -x *.deb .
	@$(call install_missing,$$(dpkg-deb -f $(@D)/*.deb Depends | grep -o '\blib[-a-z0-9.+]*'))
	@touch $@
# Only unpacked, for an image of the tests. The package's name has the version of PostgreSQL.
build/pg-cron/installed: | deps-test
	@mkdir -p $(@D) && cd $(@D) && rm -f *.deb && name=postgresql-$$(ls /usr/lib/postgresql | tail -n 1)-cron && \
	    { apt-get download -qq $$name || { apt-get update -qq && apt-get download -qq $$name; }; } && dpkg-deb -x *.deb .
	@touch $@
deps-deb: ## install missing Debian packages (deb)
	@$(call install_missing,$(PKGS_DEB))
deps-bench: ## install missing Debian packages (benchmarks)
	@$(call install_missing,$(PKGS_BENCH))

# ---- installation ----
DESTDIR ?=
PREFIX ?= /usr/local
install: export DESTDIR := $(DESTDIR)
install: export PREFIX := $(PREFIX)
install: all ## install programs, service, settings, man pages, completion and examples below $(DESTDIR)$(PREFIX)
	@PYTHON="$(PYTHON)" sh admin/packaging/install $(B) $(word 2,$(BUILD_INFO))
DIST_LINK = $(CC) $(CFLAGS) $(LDFLAGS) -Wl,--strip-debug,--disable-new-dtags,-rpath,'$$ORIGIN/../lib'
dist: all ## build/aurora-scheduler.zip: programs, libraries and manual, laid out as Aurora's distribution
	@rm -rf $(B)/dist && $(MAKE) -s --no-print-directory install DESTDIR=$(B)/dist PREFIX=/usr
	@$(DIST_LINK) $(OBJ)/admin/server/main.o $(LIBS_admin) $(LDLIBS) -o $(B)/dist/usr/bin/aurora-scheduler
	@$(DIST_LINK) $(OBJ)/mesos/local/main.o $(LIBS_local) $(LDLIBS) $(LDLIBS_volume) -o $(B)/dist/usr/bin/mesos-local
	@$(DIST_LINK) $(OBJ)/admin/client/main.o $(LIBS_client) $(LDLIBS_client) -o $(B)/dist/usr/bin/aurora
	@$(DIST_LINK) $(NAMES_PARTS) $(LDLIBS_names) -o $(B)/dist/usr/bin/aurora-names
	@$(DIST_LINK) $(OUTPUT_PARTS) $(LDLIBS_output) -o $(B)/dist/usr/bin/aurora-output
	@$(DIST_LINK) $(VOLUME_PARTS) $(LDLIBS_volume) -o $(B)/dist/usr/bin/aurora-volume
	@$(PYTHON) -B admin/packaging/dist.py $(B)/dist/usr $(or $(ZIP),$(B)/aurora-scheduler.zip)
DEB := $(B)/deb
MAINTAINER = $(shell git log -1 --format='%an <%ae>')
deb: deps-deb ## the packages aurora-scheduler, aurora-tools, aurora-mesos, aurora-edge and aurora-setup, in build/
	+@$(SUBMAKE) all
	@test -d $(B)/python/pystachio || { echo "the package must contain pystachio" >&2; exit 1; }
	@rm -rf $(DEB) $(B)/aurora-*.deb && mkdir -p $(DEB)
	@$(MAKE) -s --no-print-directory install DESTDIR=$(DEB)/tree PREFIX=/usr
	@cp -r admin/packaging/debian $(DEB)/debian
	@mv $(DEB)/tree/lib/systemd/system/aurora-scheduler.service $(DEB)/tree/lib/systemd/system/aurora-edge.service \
	    $(DEB)/debian # debhelper knows its place in each release
	@mkdir -p $(DEB)/tree/usr/lib/systemd/system && mv $(DEB)/tree/lib/systemd/system/aurora.slice $(DEB)/tree/usr/lib/systemd/system
	@for unit in aurora-local.service aurora-local-addresses.service aurora-local-dns.service aurora-firewall.service; do mv $(DEB)/tree/lib/systemd/system/$$unit $(DEB)/debian/aurora-setup.$$unit; done
	@for unit in $(DEB)/tree/lib/systemd/system/*; do mv $$unit $(DEB)/debian/aurora-mesos.$${unit##*/}; done
	@sed -i 's|@MAINTAINER@|$(MAINTAINER)|' $(DEB)/debian/control
	@printf 'aurora-scheduler (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- %s  %s\n' '$(DEB_VERSION)' \
	    '$(MAINTAINER)' "$$(date -R)" > $(DEB)/debian/changelog
	cd $(DEB) && dpkg-buildpackage -b -us -uc >build.log 2>&1 || { tail -30 build.log; exit 1; }
test-package: deb ## install, run, upgrade and remove the packages in a new Debian 13; needs root: make test-package [SUITES=bookworm,trixie]
	+@$(SUBMAKE) dist
	@$(PYTHON) test/package.py --build $(B) --suites $(or $(SUITES),trixie)
	@$(call install_missing,$(PKGS_TEST))
	@BUILD=$(abspath $(B)) $(PYTHON) test/server.py
.PHONY: pairs
pairs: deps-test $(if $(PACKAGES),all,deb) ## one server's life, in which operations overlap; needs root: make pairs [SEED=N] [MINUTES=20]
	@$(call install_missing,mmdebstrap)
	@BUILD=$(abspath $(B)) $(PYTHON) -B test/life/walk.py
include admin/packaging/downloads.mk
version: ## print the version of what is built here
	@echo $(VERSION)
# The file VERSION of release 0.11.0 still has its suffix.
tag: ## give the commit of the last release its tag
	commit=$(if $(BUILD_TAG),HEAD,$(RELEASE_COMMIT)) && number=$$($(GIT) show $$commit:VERSION) && number=$${number%-dev} && \
	    git tag -a -m "aurora-scheduler $$number" v$$number $$commit
clean: ## remove build/
	rm -rf build compile_commands.json
help: ## list the targets
	@grep -hE '^[a-z-]+:.*## ' Makefile admin/packaging/*.mk | sed 's/:.*## /|/' | sort | awk -F'|' '{printf "  %-14s %s\n", $$1, $$2}'

-include $(shell find $(OBJ) -name '*.d' 2>/dev/null)
