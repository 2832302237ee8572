package main

// Drives OpenBao's response wrapping through wrap and unwrap, or its KV engine (version 2) through reads. OpenBao runs
// in production mode with TLS 1.3 and an audit file. It stores its data in memory, or in single-node Raft on disk with
// the default fsync behaviour.

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// The names of OpenBao's storage backends.
const (
	memoryStorage = "inmem"
	raftStorage   = "raft"
)

type openbaoPeer struct {
	*server
	token string
	size  int
	audit string
	mode  string
	// The value of the stored secret, in the mode "read".
	content string
}

func startOpenBao(program, storage string, size int, mode string) (*openbaoPeer, error) {
	folder, err := os.MkdirTemp(*work, "openbao-")
	if err != nil {
		return nil, err
	}
	keyFile, certificateFile := filepath.Join(folder, "server.key"), filepath.Join(folder, "server.crt")
	var key []byte
	certificate := createCertificate("127.0.0.1", &key)
	if err := errors.Join(
		os.WriteFile(certificateFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)); err != nil {
		return nil, err
	}
	stanza := `storage "inmem" {}`
	if storage == raftStorage {
		data := filepath.Join(folder, "raft")
		if err := os.Mkdir(data, 0o700); err != nil {
			return nil, err
		}
		stanza = fmt.Sprintf("storage \"raft\" {\n  path = %q\n  node_id = \"one\"\n}", data)
	}
	address, cluster := freeAddress(), freeAddress()
	p := &openbaoPeer{size: size, mode: mode, audit: filepath.Join(folder, "audit.log")}
	configuration := fmt.Sprintf(`ui = false
log_level = "error"
disable_mlock = true
api_addr = "https://%[1]s"
cluster_addr = "https://%[2]s"
%[6]s
listener "tcp" {
  address = %[1]q
  cluster_address = %[2]q
  tls_cert_file = %[3]q
  tls_key_file = %[4]q
  tls_min_version = "tls13"
}
audit "file" "file" {
  options {
    file_path = %[5]q
  }
}
`, address, cluster, certificateFile, keyFile, p.audit, stanza)
	file := filepath.Join(folder, "server.hcl")
	if err := os.WriteFile(file, []byte(configuration), 0o600); err != nil {
		return nil, err
	}
	if p.server, err = launch(folder, address, nil, program, "server", "-config="+file); err != nil {
		return nil, err
	}
	if err := p.initialise(); err != nil {
		err = fmt.Errorf("%w: %s", err, p.output())
		p.stop()
		return nil, err
	}
	return p, nil
}

func (p *openbaoPeer) initialise() error {
	if err := p.waitUntilListening(startLimit); err != nil {
		return err
	}
	c, err := dial(p.address)
	if err != nil {
		return err
	}
	var created struct {
		Keys      []string `json:"keys"`
		RootToken string   `json:"root_token"`
	}
	if err := call(c, "PUT", "/v1/sys/init", "", `{"secret_shares":1,"secret_threshold":1}`, &created); err != nil {
		return err
	}
	if err := call(c, "PUT", "/v1/sys/unseal", "", fmt.Sprintf(`{"key":%q}`, created.Keys[0]), nil); err != nil {
		return err
	}
	var token struct {
		Auth struct {
			ClientToken string `json:"client_token"`
		} `json:"auth"`
	}
	// Use the kind of token that an application would have: a service token with only the policies that it needs.
	policies := `["default"]`
	if p.mode == readMode {
		policies = `["default","reader"]`
	}
	if err := retry(func() error {
		return call(c, "POST", "/v1/auth/token/create", created.RootToken, `{"policies":`+policies+`,"no_parent":true,"ttl":"1h"}`, &token)
	}); err != nil {
		return err
	}
	p.token = token.Auth.ClientToken
	if p.mode == readMode {
		return p.storeSecret(c, created.RootToken)
	}
	return nil
}

// storeSecret mounts the KV engine, allows the policy "reader" to read from it, and writes the secret.
func (p *openbaoPeer) storeSecret(c *connection, rootToken string) error {
	if err := errors.Join(
		call(c, "POST", "/v1/sys/mounts/secret", rootToken, `{"type":"kv","options":{"version":"2"}}`, nil),
		call(c, "PUT", "/v1/sys/policies/acl/reader", rootToken, `{"policy":"path \"secret/data/bench/*\" { capabilities = [\"read\"] }"}`, nil)); err != nil {
		return err
	}
	p.content = randomText(p.size)
	return retry(func() error {
		return call(c, "POST", "/v1/secret/data/"+secretPath, rootToken, fmt.Sprintf(`{"data":{"content":%q}}`, p.content), nil)
	})
}

// retry repeats a request for up to five seconds, because a new Raft node and a new mount refuse requests at first.
func retry(send func() error) (err error) {
	for range 50 {
		if err = send(); err == nil {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

func call(c *connection, method, path, token, body string, into any) error {
	headers := []string{}
	if token != "" {
		headers = append(headers, "X-Vault-Token: "+token)
	}
	got, err := c.send(method, path, []byte(body), headers...)
	if err != nil {
		return err
	}
	if got.status != 200 && got.status != 204 {
		return fmt.Errorf("%s %s: %d %s", method, path, got.status, got.body)
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(got.body, into)
}

func (p *openbaoPeer) processes() (own, store []*server) { return []*server{p.server}, nil }
func (p *openbaoPeer) calls() (storeCalls, error)        { return storeCalls{}, nil }

func (p *openbaoPeer) steps() []string {
	if p.mode == readMode {
		return []string{"read"}
	}
	return []string{"wrap", "unwrap"}
}

type openbaoWorker struct {
	peer       *openbaoPeer
	connection *connection
	body       string
}

func (p *openbaoPeer) worker() (worker, error) {
	c, err := dial(p.address)
	if err != nil {
		return nil, err
	}
	return &openbaoWorker{p, c, fmt.Sprintf(`{"content":%q}`, b64.EncodeToString(randomBytes(p.size*3/4)))}, nil
}

func (w *openbaoWorker) close()            { w.connection.tls.Close() }
func (w *openbaoWorker) prepare(int) error { return nil }
func (w *openbaoWorker) prepared() int     { return unlimited }

func (w *openbaoWorker) wrapToken() (string, error) {
	got, err := w.connection.send("POST", "/v1/sys/wrapping/wrap", []byte(w.body), "X-Vault-Token: "+w.peer.token, "X-Vault-Wrap-TTL: 300s")
	if err != nil {
		return "", err
	}
	var wrapped struct {
		Info struct {
			Token string `json:"token"`
		} `json:"wrap_info"`
	}
	if got.status != 200 {
		return "", fmt.Errorf("wrap: %d %s", got.status, got.body)
	}
	err = json.Unmarshal(got.body, &wrapped)
	return wrapped.Info.Token, err
}

func (w *openbaoWorker) readSecret() error {
	got, err := w.connection.send("GET", "/v1/secret/data/"+secretPath, nil, "X-Vault-Token: "+w.peer.token)
	if err == nil && (got.status != 200 || len(got.body) < w.peer.size) {
		err = fmt.Errorf("read: %d %s", got.status, got.body)
	}
	return err
}

func (w *openbaoWorker) cycle() ([]time.Duration, error) {
	start := time.Now()
	if w.peer.mode == readMode {
		err := w.readSecret()
		return []time.Duration{time.Since(start)}, err
	}
	token, err := w.wrapToken()
	if err != nil {
		return nil, err
	}
	wrapped := time.Now()
	got, err := w.unwrap(token)
	if err != nil {
		return nil, err
	}
	if got.status != 200 || len(got.body) < len(w.body) {
		return nil, fmt.Errorf("unwrap: %d %s", got.status, got.body)
	}
	return []time.Duration{wrapped.Sub(start), time.Since(wrapped)}, nil
}

func (w *openbaoWorker) unwrap(token string) (reply, error) {
	return w.connection.send("POST", "/v1/sys/wrapping/unwrap", []byte("{}"), "X-Vault-Token: "+token)
}

func (w *openbaoWorker) check() error {
	token, err := w.wrapToken()
	if err != nil {
		return err
	}
	if got, err := w.unwrap(token); err != nil || got.status != 200 {
		return fmt.Errorf("first unwrap: %d %w", got.status, err)
	}
	if got, err := w.unwrap(token); err != nil || got.status == 200 {
		return fmt.Errorf("second unwrap: %d %w", got.status, err)
	}
	if state, err := os.Stat(w.peer.audit); err != nil || state.Size() == 0 {
		return errors.New("audit is on, but its log is empty")
	}
	return nil
}
