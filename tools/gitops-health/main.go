// Prints how Flux and Argo CD judge the Kubernetes object on standard input, as "<kstatus> <Argo CD health>".
// It uses Flux's kstatus library, and runs the Lua script in the first argument with the interpreter that Argo CD uses.
package main

import (
	"fmt"
	"io"
	"log"
	"os"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	lua "github.com/yuin/gopher-lua"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func main() {
	input, err := io.ReadAll(os.Stdin)
	check(err)
	var object unstructured.Unstructured
	check(object.UnmarshalJSON(input))
	flux, err := status.Compute(&object)
	check(err)
	fmt.Println(flux.Status, runHealthCheck(os.Args[1], object.Object))
}

// runHealthCheck offers the script only Lua's base library, because Argo CD withholds most others by default.
func runHealthCheck(script string, object map[string]any) lua.LValue {
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	lua.OpenBase(state)
	state.SetGlobal("obj", toLua(state, object))
	check(state.DoString(script))
	return state.GetField(state.Get(-1), "status")
}

func toLua(state *lua.LState, value any) lua.LValue {
	table := state.NewTable()
	switch typed := value.(type) {
	case string:
		return lua.LString(typed)
	case int64:
		return lua.LNumber(typed)
	case []any:
		for _, item := range typed {
			table.Append(toLua(state, item))
		}
	case map[string]any:
		for name, item := range typed {
			table.RawSetString(name, toLua(state, item))
		}
	default:
		return lua.LNil
	}
	return table
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
