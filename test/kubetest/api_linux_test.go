package kubetest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

const namespacePath = "/api/v1/namespaces/default"

// object is a JSON object.
type object = map[string]any

// apiClient calls the API server. The official client would be a large dependency of the main module.
type apiClient struct {
	client *http.Client
	token  string
}

// open sends a request with an optional body, and returns the body of a successful response.
func (a apiClient) open(ctx context.Context, method, path string, body object) (io.ReadCloser, error) {
	var encoded bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&encoded).Encode(body); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, apiURL+path, &encoded)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := a.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return response.Body, nil
}

// do is like open, but decodes the response into result, unless that is nil.
func (a apiClient) do(ctx context.Context, method, path string, body object, result any) error {
	response, err := a.open(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer response.Close()
	text, err := io.ReadAll(response)
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(text, result)
}

// The types below have the fields that the kubelet reads. The API server fills in their defaults.

type podObject struct {
	Metadata struct {
		Name, UID, DeletionTimestamp string
		Labels                       map[string]string
	}
	Spec struct {
		TerminationGracePeriodSeconds int
		SecurityContext               struct{ RunAsUser, FSGroup int }
		Containers                    []containerSpec
		Volumes                       []volumeSpec
	}
}

type containerSpec struct {
	Image   string
	Args    []string
	EnvFrom []struct{ ConfigMapRef struct{ Name string } }
	Env     []struct {
		Name, Value string
		ValueFrom   *struct{ FieldRef struct{ FieldPath string } }
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	LivenessProbe, ReadinessProbe probeSpec
	VolumeMounts                  []struct{ Name, MountPath string }
}

type probeSpec struct {
	HTTPGet                                         struct{ Path, Port, Scheme string }
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

type volumeSpec struct {
	Name     string
	EmptyDir *struct{}
	Secret   *struct {
		SecretName  string
		DefaultMode uint32
	}
}

// secret returns the contents of a secret.
func (a apiClient) secret(ctx context.Context, name string) (map[string][]byte, error) {
	var secret struct{ Data map[string][]byte }
	err := a.do(ctx, http.MethodGet, namespacePath+"/secrets/"+name, nil, &secret)
	return secret.Data, err
}
