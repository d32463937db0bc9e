# The files that users download. .github/workflows/downloads.yml runs these targets.
.PHONY: client deps-client test-client downloads-deb downloads-client check-tag checksums publish

# ---- the client as one static file ----
CLIENT := $(B)/client
CA_BUNDLE := /etc/ssl/certs/ca-certificates.crt

deps-client:
	@$(call install_missing,$(PKGS_BUILD) libzookeeper-st-dev ca-certificates cmake dpkg-dev)
client: deps-client ## in build/client: the client as one file for any Linux of this architecture, and as an image
	+@$(SUBMAKE) $(CLIENT)/aurora-image.tar

# Debian has no static cJSON or ISA-L, and its static libcurl needs Kerberos, which is only shared. So these three are
# compiled from Debian's sources.
$(CLIENT)/src/fetched:
	@sh admin/packaging/fetch-sources $(@D) curl cjson libisal
	@touch $@
CURL_OFF := BUILD_CURL_EXE BUILD_SHARED_LIBS BUILD_TESTING CURL_BROTLI CURL_ZSTD CURL_USE_LIBPSL \
    CURL_USE_LIBSSH2 USE_LIBIDN2 USE_NGHTTP2
CURL_ON := HTTP_ONLY CURL_USE_OPENSSL CURL_ZLIB CURL_DISABLE_NTLM CURL_DISABLE_OPENSSL_AUTO_LOAD_CONFIG
$(CLIENT)/curl/lib/libcurl.a: $(CLIENT)/src/fetched
	@cmake -S $(CLIENT)/src/curl -B $(CLIENT)/curl $(CURL_OFF:%=-D%=OFF) $(CURL_ON:%=-D%=ON) \
	    -DCURL_CA_BUNDLE=$(CA_BUNDLE) -DCURL_CA_PATH=/etc/ssl/certs -DCMAKE_C_FLAGS='$(HARDENING) $(CFLAGS) -w' >$(CLIENT)/curl.log
	+@cmake --build $(CLIENT)/curl >>$(CLIENT)/curl.log
$(CLIENT)/cjson.o: $(CLIENT)/src/fetched
	@$(CC) $(HARDENING) $(CFLAGS) -w -c $(<D)/cjson/cJSON.c -o $@
# The client needs one checksum of ISA-L, and gets its portable form.
$(CLIENT)/crc64.o: $(CLIENT)/src/fetched
	@$(CC) $(HARDENING) $(CFLAGS) -w -I$(<D)/libisal/include -Dcrc64_ecma_refl_base=crc64_ecma_refl \
	    -c $(<D)/libisal/crc/crc64_base.c -o $@
# Only Mozilla's CAs are built in, and none that was added to this machine.
$(CLIENT)/cas.o: $(CA_BUNDLE) | $(CLIENT)/src/fetched
	@{ echo 'const char built_in_cas[] ='; sed 's/.*/"&\\n"/' /usr/share/ca-certificates/mozilla/*.crt; echo ';'; } | \
	    $(CC) -x c -c - -o $@

# The linker warns of each function that could load a shared library. static_client.c prevents that.
$(CLIENT)/aurora: $(OBJ)/admin/client/main.o $(OBJ)/admin/packaging/static_client.o $(LIBS_client) \
    $(addprefix $(CLIENT)/,cjson.o crc64.o cas.o curl/lib/libcurl.a)
	@$(CC) $(CFLAGS) $(LDFLAGS) -static-pie -s -Wl,--wrap=X509_STORE_load_file $^ -lzookeeper_st \
	    $(call pkg_config,--static --libs openssl libuv-static yaml-0.1 zlib) -lm -o $@ 2>$(CLIENT)/link.log || \
	    { cat $(CLIENT)/link.log >&2; exit 1; }
$(CLIENT)/licenses.txt: LICENSE NOTICE $(CLIENT)/src/fetched
	@tail -n +1 LICENSE NOTICE $(CLIENT)/src/*/debian/copyright /usr/share/common-licenses/LGPL-2.1 \
	    $(patsubst %,/usr/share/doc/%/copyright,libc6 libssl-dev libuv1-dev libyaml-dev zlib1g-dev libzookeeper-st-dev \
	    uthash-dev ca-certificates) >$@
$(CLIENT)/aurora-image.tar: admin/packaging/client-image $(CLIENT)/aurora $(CLIENT)/licenses.txt
	@sh $^ $@

# Only unpacked, as the C library of a root directory.
$(CLIENT)/musl/unpacked:
	@mkdir -p $(@D) && cd $(@D) && rm -f *.deb && { apt-get download -qq musl || \
	    { apt-get update -qq && apt-get download -qq musl; }; } && dpkg-deb -x *.deb files
	@touch $@
test-client: client deps-quick ## try that client in a root directory with only musl, and its image in Docker; needs root
	@$(call install_missing,busybox-static iptables $(if $(shell command -v dockerd),,docker.io))
	+@$(SUBMAKE) all $(CLIENT)/musl/unpacked
	@BUILD=$(abspath $(B)) PYTHONPATH=test/lib:test/e2e unshare --net --mount $(PYTHON) -B test/static_client.py

# ---- the files of a version ----
DOWNLOADS := $(B)/downloads
ARCHITECTURE = $(shell dpkg --print-architecture)
DISTRIBUTION = $(shell . /etc/os-release && echo "$$ID$$VERSION_ID")

# The packages of two distributions have the same file names, so each set is one archive.
downloads-deb: deb ## put the packages for this Debian into build/downloads, as one archive
	@mkdir -p $(DOWNLOADS)
	cd $(B) && tar -cf downloads/aurora-$(DISTRIBUTION)-$(ARCHITECTURE).tar --exclude='*-dbgsym_*' aurora-*.deb
downloads-client: client ## put the static client and its image into build/downloads
	install -D $(CLIENT)/aurora $(DOWNLOADS)/aurora-linux-$(ARCHITECTURE)
	cp $(CLIENT)/aurora-image.tar $(DOWNLOADS)/aurora-image-$(ARCHITECTURE).tar
	cp $(CLIENT)/licenses.txt $(DOWNLOADS)/aurora-linux-$(ARCHITECTURE).licenses.txt
checksums:
	cd $(DOWNLOADS) && sha256sum aurora-* >SHA256SUMS
check-tag:
	@test -n "$$TAG" && test "$$TAG" = "$(BUILD_TAG)" || \
	    { echo "TAG must be the tag of the version that is built here, $(VERSION) (got \"$$TAG\")" >&2; exit 2; }
publish: check-tag checksums ## attach build/downloads to a tag on GitHub, with checksums: make publish TAG=v1.2.0
	gh release view $(BUILD_TAG) >/dev/null 2>&1 || \
	    gh release create $(BUILD_TAG) --verify-tag --draft --title $(VERSION) --notes 'See CHANGELOG.md.'
	gh release upload --clobber $(BUILD_TAG) $(DOWNLOADS)/*
	gh release edit $(BUILD_TAG) --draft=false

.PHONY: test-unit test-downloads
test-downloads: deps-deb ## run the steps of the workflow for HEAD, in a new Debian 12 and 13, up to a mock of GitHub; needs root
	@$(call install_missing,python3-yaml)
	+@$(SUBMAKE) all
	@$(PYTHON) -B test/downloads.py
test-unit: deps-quick ## run only the unit tests, without sanitizers
	+@$(SUBMAKE) all $(UNIT)
	@$(PYTHON) test/run.py --build $(B) --only unit --tier quick
